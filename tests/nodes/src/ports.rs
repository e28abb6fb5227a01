//! Gives tests ports that nobody takes while their node is down.
//!
//! The system reuses a port of its own choice as soon as it is free. So these ports lie below its
//! range, and below that of `steadfast dev`. A process reserves a block of them with a UDP socket.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;

const FIRST_PORT: u16 = 10_000;
const BLOCK_PORTS: u16 = 50;
const BLOCKS: u32 = 140;
/// A process that needs more blocks releases its oldest.
const HELD_BLOCKS_MAX: usize = 20;

/// The reserved blocks, each with its unused ports.
static HELD: Mutex<VecDeque<(UdpSocket, Range<u16>)>> = Mutex::new(VecDeque::new());

/// Returns ports that are free, and that no other test gets.
pub fn free_ports(count: usize) -> io::Result<Vec<u16>> {
    let mut held = HELD.lock();
    let mut blocks = (0..BLOCKS).map(|step| std::process::id().wrapping_add(step) % BLOCKS);
    let mut ports = Vec::new();
    while ports.len() < count {
        if let Some(port) = held.back_mut().and_then(|(_, unused)| unused.next()) {
            let is_free = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
            ports.extend(is_free.then_some(port));
            continue;
        }
        let block = blocks.find_map(reserve);
        held.push_back(block.ok_or_else(|| io::Error::other("no port for tests is free"))?);
        if held.len() > HELD_BLOCKS_MAX {
            held.pop_front();
        }
    }
    Ok(ports)
}

fn reserve(block: u32) -> Option<(UdpSocket, Range<u16>)> {
    let first = FIRST_PORT + u16::try_from(block).ok()? * BLOCK_PORTS;
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?;
    Some((socket, first..first + BLOCK_PORTS))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn no_port_is_given_twice() {
        let ports = (0..100).flat_map(|_| free_ports(3).unwrap());
        assert_eq!(ports.collect::<BTreeSet<_>>().len(), 300);
    }
}
