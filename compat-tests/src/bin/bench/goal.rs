//! What a figure of Highwater should be.

use std::fmt;

/// What a goal's factor multiplies.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Base {
    /// The figure's unit.
    Unit,
    /// The same figure of Apache Kafka.
    Kafka,
    /// The same figure of the floor.
    Floor,
    /// Another figure of Highwater in the same workload.
    Figure(&'static str),
    /// The same figure of Highwater in another workload.
    Workload(&'static str),
}

#[derive(Clone, Copy)]
pub(crate) struct Goal {
    pub(crate) figure: &'static str,
    pub(crate) base: Base,
    factor: f64,
    is_upper_bound: bool,
    /// Otherwise only the median is judged.
    pub(crate) is_for_every_round: bool,
}

pub(crate) fn at_most(figure: &'static str, factor: f64, base: Base) -> Goal {
    Goal {
        figure,
        base,
        factor,
        is_upper_bound: true,
        is_for_every_round: false,
    }
}

pub(crate) fn at_least(figure: &'static str, factor: f64, base: Base) -> Goal {
    Goal {
        is_upper_bound: false,
        ..at_most(figure, factor, base)
    }
}

impl Goal {
    pub(crate) fn in_every_round(self) -> Self {
        Self {
            is_for_every_round: true,
            ..self
        }
    }

    pub(crate) fn is_met(&self, value: f64, base: f64) -> bool {
        if self.is_upper_bound {
            value <= self.factor * base
        } else {
            value >= self.factor * base
        }
    }

    pub(crate) fn needs_kafka(&self) -> bool {
        self.base == Base::Kafka
    }

    pub(crate) fn other_workload(&self) -> Option<&'static str> {
        match self.base {
            Base::Workload(name) => Some(name),
            _ => None,
        }
    }
}

impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.is_upper_bound { '≤' } else { '≥' };
        let factor = self.factor;
        match self.base {
            Base::Unit => write!(f, "{sign} {factor}"),
            Base::Kafka => write!(f, "ratio {sign} {factor}"),
            Base::Floor => write!(f, "{sign} {factor} × floor"),
            Base::Figure(name) | Base::Workload(name) => write!(f, "{sign} {factor} × {name}"),
        }?;
        if self.is_for_every_round {
            f.write_str(" in every round")?;
        }
        Ok(())
    }
}
