//! The activity of a parcel service. Both versions have the same one.

use crate::ledger::Ledger;
use std::io;
use std::path::Path;
use steadfast_sdk::{ActivityContext, Result, activities};

/// The warehouse, as one version of the workers sees it.
#[derive(Debug, Clone)]
pub struct Warehouse {
    /// The steps of all parcels.
    pub ledger: Ledger,
    build_id: String,
}

impl Warehouse {
    /// Opens the warehouse's file for the workers of a version.
    ///
    /// # Errors
    /// When the file cannot be made.
    pub fn open(folder: &Path, build_id: &str) -> io::Result<Self> {
        Ok(Self {
            ledger: Ledger::open(folder, "warehouse")?,
            build_id: build_id.to_owned(),
        })
    }
}

#[activities]
impl Warehouse {
    /// Does one step for a parcel, and returns the step with the version that did it.
    #[activity]
    pub async fn handle(&self, context: ActivityContext, step: String) -> Result<String> {
        let parcel = &context.info().workflow_execution.workflow_id;
        let what = format!("{step} by {}", self.build_id);
        self.ledger
            .enter(&context, &format!("{parcel}/{step}"), &what)?;
        Ok(what)
    }
}
