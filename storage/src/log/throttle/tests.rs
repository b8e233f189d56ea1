use std::sync::Arc;
use std::thread;

use test_kit::wait::until;

use super::*;

impl Throttle {
    /// Waits until a thread is in debt. That thread gives up the lock only to sleep.
    pub(in crate::log) fn until_one_sleeps(&self) {
        until("a thread pays", || {
            self.state.lock().paid_at > Instant::now()
        });
    }
}

/// Pays for a day at 1 byte a second, and returns the outcome once `release` has ended the sleep.
fn pay_until(throttle: &Arc<Throttle>, release: fn(&Throttle)) -> Result<(), Stopped> {
    throttle.set_rate(1.0);
    let shared = Arc::clone(throttle);
    let paying = thread::spawn(move || shared.pay(1 << 20));
    throttle.until_one_sleeps();
    assert!(!paying.is_finished());
    release(throttle);
    until("the thread wakes up", || paying.is_finished());
    paying.join().expect("no panic")
}

#[test]
fn bytes_take_the_time_that_the_rate_says() {
    assert_eq!(price(500, 1000.0), Duration::from_millis(500));
    assert_eq!(price(0, 1000.0), Duration::ZERO);
    for rate in [1e-300, 0.0, -1.0] {
        assert_eq!(price(1, rate), Duration::from_secs(24 * 60 * 60));
    }
    let throttle = Throttle::new(100_000.0);
    let began = Instant::now();
    for _ in 0..100 {
        throttle.pay(300).expect("goes on");
    }
    // Less than the shortest wait may be left unpaid.
    assert!(began.elapsed() >= Duration::from_millis(290));
}

#[test]
fn without_a_limit_nothing_waits() {
    let throttle = Throttle::new(f64::MAX);
    let paid_at = throttle.state.lock().paid_at;
    throttle.pay(usize::MAX).expect("goes on");
    assert_eq!(throttle.state.lock().paid_at, paid_at, "nothing is owed");
}

#[test]
fn a_higher_rate_and_the_end_are_not_waited_for() {
    let throttle = Arc::new(Throttle::new(1.0));
    assert_eq!(pay_until(&throttle, |it| it.set_rate(f64::MAX)), Ok(()));
    assert_eq!(pay_until(&throttle, Throttle::stop), Err(Stopped));
    assert_eq!(throttle.pay(0), Err(Stopped));
}
