//! The source of random numbers, which simulations replace.

use parking_lot::Mutex;
use rand::rngs::{OsRng, StdRng};
use rand::{RngCore, SeedableRng, TryRngCore};
use std::fmt::Debug;
use steadfast_engine::id::uuid_text;
use uuid::Uuid;

/// A source of random bytes.
pub trait Entropy: Send + Sync + Debug + 'static {
    /// Returns sixteen random bytes.
    fn draw(&self) -> [u8; 16];

    fn number(&self) -> u64 {
        let mut half = [0; 8];
        half.copy_from_slice(&self.draw()[..8]);
        u64::from_le_bytes(half)
    }

    /// Returns a random (version 4) UUID.
    fn node_uuid(&self) -> Uuid {
        let mut bytes = self.draw();
        bytes[6] = (bytes[6] & 0x0f) | 0x40;
        bytes[8] = (bytes[8] & 0x3f) | 0x80;
        Uuid::from_bytes(bytes)
    }

    /// Returns the text of a random (version 4) UUID.
    fn uuid(&self) -> String {
        uuid_text(self.node_uuid().as_bytes())
    }
}

/// A random generator that the operating system seeds.
#[derive(Debug)]
pub struct OsEntropy(SeededEntropy);

impl OsEntropy {
    /// Seeds the generator once, because each proposal needs random bytes.
    ///
    /// # Errors
    /// Fails when the system gives no random bytes.
    pub fn new() -> std::io::Result<Self> {
        let mut seed = [0; 32];
        OsRng.try_fill_bytes(&mut seed).map_err(|error| {
            // A static program reads files, and their error does not name them.
            let what = "no random numbers from /dev/random and /dev/urandom";
            std::io::Error::other(format!("{what}: {error}"))
        })?;
        Ok(Self(SeededEntropy(Mutex::new(StdRng::from_seed(seed)))))
    }
}

impl Entropy for OsEntropy {
    fn draw(&self) -> [u8; 16] {
        self.0.draw()
    }
}

/// A random generator with a fixed seed.
#[derive(Debug)]
pub struct SeededEntropy(Mutex<StdRng>);

impl SeededEntropy {
    /// The same seed gives the same bytes.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self(Mutex::new(StdRng::seed_from_u64(seed)))
    }
}

impl Entropy for SeededEntropy {
    fn draw(&self) -> [u8; 16] {
        let mut bytes = [0; 16];
        self.0.lock().fill_bytes(&mut bytes);
        bytes
    }
}
