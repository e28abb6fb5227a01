//! The ways in which an execution can end, by the names that lists and rules use.

use steadfast_proto::temporal::enums::v1::{ActivityExecutionStatus, WorkflowExecutionStatus};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CloseStatus {
    Completed,
    Failed,
    Canceled,
    Terminated,
    ContinuedAsNew,
    TimedOut,
}

impl CloseStatus {
    const ALL: [Self; 6] = [
        Self::Completed,
        Self::Failed,
        Self::Canceled,
        Self::Terminated,
        Self::ContinuedAsNew,
        Self::TimedOut,
    ];
    /// In the order of `ALL`.
    pub(crate) const NAMES: [&'static str; 6] = [
        "Completed",
        "Failed",
        "Canceled",
        "Terminated",
        "ContinuedAsNew",
        "TimedOut",
    ];

    pub(crate) fn parse(name: &str) -> Option<Self> {
        let index = Self::NAMES.iter().position(|known| *known == name)?;
        Some(Self::ALL[index])
    }

    pub(crate) fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    /// Returns `None` for an open run.
    pub(crate) fn of_workflow(status: i32) -> Option<Self> {
        use WorkflowExecutionStatus as Status;
        match Status::try_from(status).ok()? {
            Status::Completed => Some(Self::Completed),
            Status::Failed => Some(Self::Failed),
            Status::Canceled => Some(Self::Canceled),
            Status::Terminated => Some(Self::Terminated),
            Status::ContinuedAsNew => Some(Self::ContinuedAsNew),
            Status::TimedOut => Some(Self::TimedOut),
            Status::Unspecified | Status::Running | Status::Paused => None,
        }
    }

    /// Returns `None` for an open activity.
    pub(crate) fn of_activity(status: i32) -> Option<Self> {
        use ActivityExecutionStatus as Status;
        match Status::try_from(status).ok()? {
            Status::Completed => Some(Self::Completed),
            Status::Failed => Some(Self::Failed),
            Status::Canceled => Some(Self::Canceled),
            Status::Terminated => Some(Self::Terminated),
            Status::TimedOut => Some(Self::TimedOut),
            Status::Unspecified | Status::Running | Status::Paused => None,
        }
    }
}
