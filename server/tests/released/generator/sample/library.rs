//! A library whose public items refer to types that no program can name. `check.py` generates its lines.

use highwater_unnamed::{Unnamed, UnnamedTrait};

pub struct Named {
    pub boxed: Box<Unnamed>,
    pub object: Box<dyn UnnamedTrait + Send>,
}

impl From<Named> for Unnamed {
    fn from(_: Named) -> Self {
        Self
    }
}

pub trait Open {
    fn required(&self) -> u8;
    fn provided(&self, _: Box<Unnamed>) {}
}

pub trait Sealed: UnnamedTrait {}

pub fn takes(_: Box<Unnamed>, _: &dyn UnnamedTrait) {}

pub fn bounded<T: UnnamedTrait>(_: T) {}

pub fn opaque(_: impl UnnamedTrait) {}

pub fn gives() -> impl UnnamedTrait {
    Unnamed
}
