//! Examples of durable execution, one per folder: workflows, activities, a program that is worker and
//! starter, and a README. `README.md` beside this file describes all examples.

pub mod command;
pub mod ledger;

/// An order is paid, packed and sent.
pub mod order {
    pub mod activities;
    pub mod workflows;
}

/// A journey is booked completely, or not at all.
pub mod travel_saga {
    pub mod activities;
    pub mod workflows;
}

/// A customer pays month by month, for a year.
pub mod subscription_billing {
    pub mod activities;
    pub mod workflows;
}

/// A person approves a stack of resources. It is then built step by step, or removed again.
pub mod provisioning {
    pub mod activities;
    pub mod workflows;
}

/// Very many jobs, each with its own schedule.
pub mod massive_cron {
    pub mod activities;
    pub mod workflows;
}

/// A medical result that the cluster cannot read.
pub mod encryption {
    pub mod activities;
    pub mod codec;
    pub mod workflows;
}

/// Two versions of a workflow run side by side.
pub mod versions {
    pub mod activities;
    pub mod workflows;
}

/// A shop calls the service of the payments team.
pub mod other_team {
    pub mod contract;
    pub mod service;
    pub mod workflows;
}
