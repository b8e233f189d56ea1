//! Items without documentation, for which the generator knows no path.

pub struct Unnamed;

pub trait UnnamedTrait {}

impl UnnamedTrait for Unnamed {}
