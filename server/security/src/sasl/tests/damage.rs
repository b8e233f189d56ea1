//! Whatever a stranger sends is refused without a panic.

use super::*;

const ROUNDS: u64 = 2000;

fn damaged(sound: &[u8], seed: u64) -> Vec<u8> {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut bytes = sound.to_vec();
    for _ in 0..random.usize(1..4) {
        let at = random.usize(..=bytes.len());
        let signs = b"\0\x01,=.\"'\\/*; \xc3\xa9\xff";
        match random.u8(..4) {
            0 => bytes.truncate(at),
            1 => drop(bytes.drain(at..bytes.len().min(at + 3))),
            2 => bytes.insert(at, random.u8(..)),
            _ => bytes.insert(at, signs[random.usize(..signs.len())]),
        }
    }
    bytes
}

#[tokio::test]
async fn no_damage_makes_a_login_of_a_wrong_password_or_an_expired_token() {
    let options = [
        ("username", "a,b"),
        ("password", "wrong"),
        ("unsecuredLoginStringClaim_sub", "a"),
    ];
    for mechanism in Mechanism::ALL {
        let server = server(mechanism, &[("user_a,b", "right"), options[2]]);
        let (_, first) = client(mechanism, &options).begin().await.unwrap();
        for seed in 0..ROUNDS {
            let mut exchange = server.begin();
            let mut step = exchange.step(&damaged(&first, seed), &NoCredentials, i64::MAX);
            if let Step::Challenge(answer) = &step {
                let nonce = answer.split(|byte| *byte == b',').next().unwrap();
                let last = [b"c=biws,", nonce, b",p=AAAA"].concat();
                step = exchange.step(&damaged(&last, !seed), &NoCredentials, i64::MAX);
            }
            assert!(
                matches!(step, Step::Failed { .. }),
                "{mechanism}, seed {seed}"
            );
        }
    }
}

#[test]
fn no_damage_to_a_jaas_entry_shows_its_password() {
    let sound = br#"M required /* c */ a='\101\n' password="s3cret" b=s3cret;"#;
    for seed in 0..ROUNDS {
        let parsed = JaasEntry::parse(&String::from_utf8_lossy(&damaged(sound, seed)));
        assert!(!format!("{parsed:?}").contains("s3cret"), "seed {seed}");
    }
}
