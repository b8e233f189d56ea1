//! The pending request faults, and which of them a request meets.
//!
//! A fault that happens before the request is chosen when the request arrives. A fault that happens after the request is
//! chosen when the response is ready, because only then is it known whether the request took effect. If a refusal used up
//! such a fault, a test of a lost acknowledgement would pass although no acknowledgement was lost.

use std::fmt;

use super::request::shortened;
use super::{Fault, Requests, When, name_of_error};

pub(super) const MAX_FAULTS: usize = 1000;

/// A pending request fault, which will still affect at least one request.
#[derive(Clone)]
pub(super) struct Rule {
    /// Increases with each added rule.
    id: u64,
    pub(super) api: &'static str,
    /// The requests that the fault matches. Each match decrements `skip`, or else `count`.
    pub(super) requests: Requests,
    pub(super) fault: Fault,
    has_fired: bool,
    /// True if the fault is not optional, has not fired, and has not yet been reported as unused.
    must_fire: bool,
    /// How many matching requests have not counted, because the broker refused them.
    refusals: u64,
}

impl Rule {
    /// Counts a matching request, and returns whether the fault affects it. `is_taken` means that an earlier fault does.
    fn meets(&mut self, is_taken: bool) -> bool {
        if self.requests.skip > 0 {
            self.requests.skip -= 1;
            return false;
        }
        if !is_taken {
            self.requests.count -= 1;
            (self.has_fired, self.must_fire) = (true, false);
        }
        !is_taken
    }
}

/// Shows the call that made the rule, without the arguments that have their defaults.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (api, wanted) = (self.api, &self.requests);
        match self.fault {
            Fault::Fail(code, _) => write!(f, "fail_requests({api}, {}", name_of_error(code)),
            Fault::Delay(delay, _) => write!(f, "delay_requests({api}, {} ms", delay.as_millis()),
            Fault::Disconnect(_) => write!(f, "disconnect_requests({api}"),
            Fault::Hold(_) => write!(f, "hold_requests({api}"),
        }?;
        let texts = [
            ("topic", &wanted.topic),
            ("group", &wanted.group),
            ("transactional_id", &wanted.transactional_id),
            ("client_id", &wanted.client_id),
        ];
        for (name, text) in texts {
            text.iter()
                .try_for_each(|text| write!(f, ", {name}={:?}", shortened(text.as_bytes())))?;
        }
        for (name, number) in [("partition", wanted.partition), ("broker", wanted.broker)] {
            number
                .iter()
                .try_for_each(|number| write!(f, ", {name}={number}"))?;
        }
        if wanted.count > 1 {
            write!(f, ", count={}", wanted.count)?;
        }
        f.write_str(")")?;
        if wanted.skip > 0 {
            write!(f, " with {} more to skip", wanted.skip)?;
        }
        if self.refusals > 0 {
            write!(
                f,
                " after taking effect (the broker refused {} of the matching requests)",
                self.refusals
            )?;
        }
        Ok(())
    }
}

/// What the rules say about a request that has arrived.
pub(super) enum Arrival {
    Unaffected,
    Meets(Box<Rule>),
    /// The ids of the rules that the request may meet [once it has been executed](Rules::on_response).
    Undecided(Vec<u64>),
}

/// A request meets only the first rule that matches it and has nothing left to skip.
#[derive(Default)]
pub(super) struct Rules {
    pub(super) pending: Vec<Rule>,
    /// The rules that were cleared before they fired, and have not yet been reported as unused.
    withdrawn_unused: Vec<Rule>,
    added: u64,
}

impl Rules {
    pub(super) fn add(&mut self, api: &'static str, requests: Requests, fault: Fault) {
        self.added += 1;
        self.pending.push(Rule {
            id: self.added,
            api,
            must_fire: !requests.is_optional,
            requests,
            fault,
            has_fired: false,
            refusals: 0,
        });
    }

    pub(super) fn on_arrival(&mut self, matches: impl Fn(&Rule) -> bool) -> Arrival {
        let (mut met, mut undecided, mut is_taken) = (None, Vec::new(), false);
        for rule in self.pending.iter_mut().filter(|rule| matches(rule)) {
            if rule.fault.when() == When::After {
                undecided.push(rule.id);
                is_taken |= rule.requests.skip == 0;
            } else if rule.meets(is_taken) {
                (met, is_taken) = (Some(Box::new(rule.clone())), true);
            }
        }
        self.pending.retain(|rule| rule.requests.count > 0);
        match met {
            Some(rule) => Arrival::Meets(rule),
            None if undecided.is_empty() => Arrival::Unaffected,
            None => Arrival::Undecided(undecided),
        }
    }

    /// Which of the rules `undecided` an executed request meets. `took_effect` tells whether the broker has accepted the
    /// part of the request that a rule is about.
    pub(super) fn on_response(
        &mut self,
        undecided: &[u64],
        took_effect: impl Fn(&Rule) -> bool,
    ) -> Option<Rule> {
        let mut met = None;
        for rule in &mut self.pending {
            if undecided.binary_search(&rule.id).is_err() {
                continue;
            }
            if !took_effect(rule) {
                rule.refusals += 1;
            } else if rule.meets(met.is_some()) {
                met = Some(rule.clone());
            }
        }
        self.pending.retain(|rule| rule.requests.count > 0);
        met
    }

    /// Removes the holds that have caught a request.
    pub(super) fn end_holds(&mut self) {
        (self.pending).retain(|rule| !(rule.has_fired && matches!(rule.fault, Fault::Hold(_))));
    }

    pub(super) fn clear(&mut self) {
        let unused = self.pending.drain(..).filter(|rule| rule.must_fire);
        self.withdrawn_unused.extend(unused);
        self.withdrawn_unused.truncate(MAX_FAULTS);
    }

    /// The non-optional faults that have never fired. Each is returned only once.
    pub(super) fn take_unused(&mut self) -> Vec<Rule> {
        let mut unused = std::mem::take(&mut self.withdrawn_unused);
        for rule in self.pending.iter_mut().filter(|rule| rule.must_fire) {
            rule.must_fire = false;
            unused.push(rule.clone());
        }
        unused
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FaultKind;

    fn rules(faults: &[(u32, Fault)]) -> Rules {
        let mut rules = Rules::default();
        for (skip, fault) in faults {
            rules.add("Produce", Requests::of("Produce").skip(*skip), *fault);
        }
        rules
    }

    fn undecided(rules: &mut Rules) -> Vec<u64> {
        match rules.on_arrival(|_| true) {
            Arrival::Undecided(ids) => ids,
            _ => panic!("the request is decided on arrival"),
        }
    }

    fn serve(rules: &mut Rules, is_accepted: bool) -> Option<FaultKind> {
        let met = match rules.on_arrival(|_| true) {
            Arrival::Unaffected => None,
            Arrival::Meets(rule) => Some(*rule),
            Arrival::Undecided(ids) => rules.on_response(&ids, |_| is_accepted),
        };
        met.map(|rule| rule.fault.kind())
    }

    #[test]
    fn each_fault_skips_for_itself() {
        let mut rules = rules(&[
            (1, Fault::Disconnect(When::Before)),
            (3, Fault::Hold(When::Before)),
        ]);
        let (disconnect, hold) = (Some(FaultKind::Disconnect), Some(FaultKind::Hold));
        let met = [(); 5].map(|()| serve(&mut rules, true));
        assert_eq!(met, [None, disconnect, None, hold, None]);
    }

    #[test]
    fn a_refused_request_is_neither_skipped_nor_affected_afterwards() {
        let mut rules = rules(&[(1, Fault::Hold(When::After))]);
        let met = [false, true, false].map(|is_accepted| serve(&mut rules, is_accepted));
        assert_eq!(met, [None; 3]);
        assert_eq!(
            rules.take_unused()[0].to_string(),
            "hold_requests(Produce) after taking effect (the broker refused 2 of the matching requests)"
        );
        assert_eq!(serve(&mut rules, true), Some(FaultKind::Hold));
    }

    #[test]
    fn requests_in_flight_share_the_faults_that_were_pending_when_they_arrived() {
        let mut rules = rules(&[
            (0, Fault::Disconnect(When::After)),
            (0, Fault::Hold(When::After)),
        ]);
        let in_flight = [(); 3].map(|()| undecided(&mut rules));
        rules.add(
            "Produce",
            Requests::of("Produce"),
            Fault::Fail(7, When::After),
        );
        let met = in_flight.map(|ids| rules.on_response(&ids, |_| true).map(|it| it.fault.kind()));
        assert_eq!(
            met,
            [Some(FaultKind::Disconnect), Some(FaultKind::Hold), None]
        );
    }
}
