//! The invariants, as functions of samples: no files, clock or locks.

pub(super) mod committed;
pub(super) mod derived;
pub(super) mod excuses;
pub(super) mod health;
pub(super) mod leadership;
pub(super) mod metadata;
pub(super) mod min_isr;
pub(super) mod quorum;
pub(super) mod removals;
pub(super) mod replica;
pub(super) mod rules;
pub(super) mod stopped;
pub(super) mod syncs;
pub(super) mod tables;
