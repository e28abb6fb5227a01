//! Posts the end of a workflow to an address.

#[derive(Debug, Default, PartialEq)]
pub(crate) struct NotificationRules;

impl NotificationRules {
    pub(crate) fn parse(_: crate::limits::Object<'_>) -> Result<Self, String> {
        Err("not built yet".to_owned())
    }
}
