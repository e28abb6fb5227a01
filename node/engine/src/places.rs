//! Limits of running work.

#[derive(Debug, Default, PartialEq)]
pub(crate) struct WorkflowLimits;

impl WorkflowLimits {
    pub(crate) fn parse(_: crate::limits::Object<'_>) -> Result<Self, String> {
        Err("not built yet".to_owned())
    }
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct ActivityLimits;

impl ActivityLimits {
    pub(crate) fn parse(_: crate::limits::Object<'_>) -> Result<Self, String> {
        Err("not built yet".to_owned())
    }
}
