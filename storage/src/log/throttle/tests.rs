use super::*;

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
    let began = Instant::now();
    throttle.pay(usize::MAX).expect("goes on");
    assert!(began.elapsed() < Duration::from_secs(5));
}

#[test]
fn a_higher_rate_and_the_end_are_not_waited_for() {
    let throttle = Throttle::new(1.0);
    std::thread::scope(|scope| {
        let paying = scope.spawn(|| throttle.pay(1 << 20));
        std::thread::sleep(Duration::from_millis(50));
        assert!(!paying.is_finished());
        throttle.set_rate(f64::MAX);
        assert_eq!(paying.join().expect("no panic"), Ok(()));
        throttle.set_rate(1.0);
        let paying = scope.spawn(|| throttle.pay(1 << 20));
        std::thread::sleep(Duration::from_millis(50));
        throttle.stop();
        assert_eq!(paying.join().expect("no panic"), Err(Stopped));
        assert_eq!(throttle.pay(0), Err(Stopped));
    });
}
