use super::*;
use crate::testing;
use chaos_text::secret_names::in_variable;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

fn segment(flags: u8, data: &[u8]) -> Packet {
    let mut bytes = [&[0; 40], data].concat();
    (bytes[0], bytes[9], bytes[32], bytes[33]) = (0x45, 6, 0x50, flags);
    let (from, to, length) = (NodeId(1), NodeId(2), bytes.len());
    bytes.truncate(SNAP_LENGTH);
    Packet { sent: Nanos::ZERO, from, to, arrived: vec![Nanos(1)], is_forged: false, length, bytes }
}

fn capture(packets: impl IntoIterator<Item = Packet>) -> Capture {
    let mut capture = Capture::default();
    packets.into_iter().for_each(|packet| capture.push(packet));
    capture
}

/// What a report gets.
fn saved(packets: impl IntoIterator<Item = Packet>) -> Capture {
    let mut execution = Recorded::default();
    capture(packets).add_to(&mut execution, Nanos::ZERO, &["known-XXX-value".to_owned()]);
    let taken = Capture::take(&mut execution).unwrap();
    assert!(!Capture::is_in(&execution));
    taken
}

fn texts(capture: &Capture) -> Vec<String> {
    capture.messages(&Recorded::default(), None).sent.into_iter().filter_map(|it| it.text).collect()
}

#[test]
fn a_payload_is_shown_by_its_readable_parts() {
    for (flags, data, expected) in [
        (2, &b""[..], "SYN"),
        (16, b"", ""),
        (
            16,
            b"PUT /auth/a HTTP/1.1\r\nCookie: a\r\n\r\n{\"n\": 1}",
            "PUT /auth/a HTTP/1.1 {\"n\": 1}",
        ),
        (16, b"Q\0\0\0\x0eSELECT 1;\0", "SELECT 1; (15 bytes)"),
        (16, b"\x1b[2J\xff", "5 bytes"),
        (16, b"\x01\0\0\0\xff\xff\xff\xff\0\x01\0\0key1", "int32 1 -1 256 key1"),
    ] {
        assert_eq!(texts(&saved([segment(flags, data)])).concat(), expected);
    }
    assert_eq!(texts(&saved(vec![segment(16, b"a"); 2])), ["a", "a (retransmitted)"]);
}

#[test]
fn secrets_are_overwritten() {
    let cut = " ".repeat(SNAP_LENGTH - 50) + "known-XXX-value";
    for data in [
        &b"\xff\x0fknown-XXX-value\xc3"[..],
        cut.as_bytes(),
        b"GET /?api_key=XX HTTP/1.1\r\nAuthorization: Basic XX\r\nCookie: a=X; b=X\r\n\r\n",
        b"{\"password\": \"X X\", \"url\": \"amqp://a:XX@b\"}",
        b"*2\r\n$4\r\nauth\r\n$2\r\nXX\r\n",
        b"<login><password>X X</password><user>a</user></login>",
        b"p\0\0\0\x07XX\0",
        b"\x05PLAIN\0\0\0\x09\0guest\0XX",
        b"ALTER USER a PASSWORD 'XX'",
        b"\x81\xa5token\xa2XX",
    ] {
        let (packet, shown) = (segment(16, data), data.escape_ascii());
        let bytes = &saved([packet.clone()]).packets[0].bytes;
        assert!(!bytes.contains(&b'X') && bytes[..40] == packet.bytes[..40], "{shown}");
    }
    assert_eq!(in_variable("DB", "postgres://app:hunter2@db/a"), ["hunter2"]);
    assert_eq!(in_variable("DB_PASSWORD", "hunter2"), ["hunter2"]);
    assert!(in_variable("DB_HOST", "postgres").is_empty());
}

/// A segment with this sequence number.
fn segment_at(sequence: u32, data: &[u8]) -> Packet {
    let mut packet = segment(16, data);
    packet.bytes[24..28].copy_from_slice(&sequence.to_be_bytes());
    packet
}

#[test]
fn a_part_of_a_secret_is_overwritten_beside_a_gap_and_in_a_forged_segment() {
    let packets = [(0, "a known-XX"), (100, "XX-value b"), (100, "known-XXX-value"), (110, "c")];
    let capture = saved(packets.map(|(sequence, data)| segment_at(sequence, data.as_bytes())));
    let payloads = Vec::from_iter(capture.packets.iter().map(Packet::payload));
    assert_eq!(payloads, ["a ********", "******** b", "***************", "c"].map(str::as_bytes));
}

#[test]
fn a_login_is_hidden_across_packets_until_the_peer_responds() {
    for login in [&b"*2\r\n$4\r\nAUTH\r\n$2\r\nXX\r\n"[..], b"p\0\0\0\x07XX\0"] {
        for cut in 1..login.len() {
            let response = Packet { from: NodeId(2), to: NodeId(1), ..segment_at(0, b"+OK") };
            let capture = saved([
                segment_at(0, &login[..cut]),
                segment_at(cut as u32, &login[cut..]),
                response,
                segment_at(login.len() as u32, b" GET k"),
            ]);
            assert!(capture.packets.iter().all(|own| !own.payload().contains(&b'X')), "{cut}");
            assert_eq!(capture.packets[3].payload(), b" GET k");
        }
    }
}

#[test]
fn a_token_stays_only_if_it_is_a_counter() {
    for (data, stays) in [
        ("TOKEN 17 from n2\n", true),
        ("TOKEN seq=17", true),
        ("Session: 17\r\nHost: localhost", true),
        ("<token>17</token>", true),
        (r#"{"fencing_token":1700000000000}"#, true),
        (r#"{"session_id":17,"command":"append"}"#, true),
        (r#"{"token": {"holder": "n2", "generation": 17}}"#, true),
        ("TOKEN 2 c17f0a9be4", false),
        ("AUTH 17", false),
        ("Bearer 17", false),
        ("token=170345", false),
        ("otp_token=1703", false),
        ("session_secret=17", false),
        (r#"{"password":17}"#, false),
        (r#"{"fencing_token":"c17f0a9be4"}"#, false),
        (r#"{"session":{"c17f0a9be4":1}}"#, false),
        (r#"{"session":{"id":1,"password":"17"}}"#, false),
    ] {
        let capture = saved([segment(16, data.as_bytes())]);
        let shown = String::from_utf8_lossy(&capture.packets[0].bytes[40..]);
        assert!(if stays { shown == data } else { !shown.contains("17") }, "{data}: {shown}");
    }
}

#[test]
fn a_partition_is_blamed_only_for_its_links_and_its_time() {
    let mut fault = testing::fault("partition", (1000, 2000), &[1], &[(1, 2)]);
    fault.index = 1;
    let early = Packet { arrived: Vec::new(), ..segment(2, b"") };
    let (during, faults) = (Packet { sent: fault.applied.unwrap(), ..early.clone() }, [fault]);
    let other = Packet { to: NodeId(3), ..during.clone() };
    let reasons = [early, during, other, segment(2, b"")].map(|it| it.dropped(&faults));
    assert_eq!(reasons, [Some(Drop::Loss), Some(Drop::Fault(1)), Some(Drop::Loss), None]);
}

#[test]
fn a_packet_that_the_second_switch_carried_is_not_dropped() {
    let dropped = |data| Packet { arrived: Vec::new(), ..segment(16, data) };
    let mut merged = capture([dropped(b"a"), dropped(b"b")]);
    merged.merge(capture([segment(16, b"b")]));
    assert_eq!(merged.packets, [dropped(b"a"), segment(16, b"b")]);
}

#[test]
fn a_capture_is_bounded() {
    let full = capture(vec![segment(16, &[0; 1000]); 20_000]);
    assert!(full.packets.len() * SNAP_LENGTH < MOST_BYTES);
    assert_eq!(full.packets.len() as u64 + full.left_out, 20_000);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_cut_of_a_stream_uncovers_a_secret(
        (size, before_wrap) in (1..40_usize, 0..100_u32),
        retransmitted in vec((0..60_usize, 1..20_usize), 0..4),
        order in any::<u32>(),
    ) {
        let stream = b"beat known-XXX-value\nAuthorization: Basic XXX\r\n{\"password\":\"XXX\",\"end\":1}\n";
        let cuts = (0..stream.len()).step_by(size).map(|start| (start, size)).chain(retransmitted);
        let mut cuts = Vec::from_iter(cuts);
        cuts.sort_by_key(|(start, _)| (*start as u32 + 1).wrapping_mul(order));
        let packets = cuts.iter().map(|(start, size)| {
            let data = &stream[*start..stream.len().min(start + size)];
            segment_at((*start as u32).wrapping_sub(before_wrap), data)
        });
        for (packet, (start, _)) in saved(packets).packets.iter().zip(&cuts) {
            let payload = packet.payload();
            prop_assert!(!payload.contains(&b'X'), "{}", payload.escape_ascii());
            prop_assert!(*start > 0 || payload[0] == b'b');
        }
    }

    #[test]
    fn a_damaged_packet_keeps_its_length_and_stays_text(
        data in r#"(token|AUTH|Bearer|HTTP/1\.|//|[:="'@é\r\n\x00\x1b ]){0,20}"#,
        damage in vec((0..40_usize, any::<u8>()), 0..4),
        length in 0..120_usize,
    ) {
        let mut packet = segment(16, data.as_bytes());
        for (at, byte) in damage {
            packet.bytes[at] = byte;
        }
        packet.bytes.truncate(length);
        let capture = saved([packet.clone()]);
        prop_assert_eq!(capture.packets[0].bytes.len(), packet.bytes.len());
        prop_assert!(!texts(&capture).concat().contains(char::is_control));
    }
}
