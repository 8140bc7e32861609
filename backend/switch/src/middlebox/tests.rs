use super::segment::{ACK, FIN, RST, SYN, Segment, frame};
use super::{Endpoint, Middlebox, Nanos, Tampering};
use chaos_network::Ppm;
use chaos_plan::faults::http::{Failure, Outcome};
use chaos_plan::faults::reset::ResetStage;

const CALLER: u16 = 1;
const SERVER: u16 = 2;
const REQUEST: &str = "PUT /a HTTP/1.1\r\n\r\n";
const ALWAYS: Ppm = Ppm(1_000_000);

fn with(tampering: Tampering) -> Middlebox {
    let mut middlebox = Middlebox::new(Endpoint(9));
    middlebox.add(0, 1, [CALLER, SERVER].map(|end| Some(Endpoint(end))), tampering);
    middlebox
}

/// After the caller's SYN, so that its data begins at 100.
fn failing(outcome: Outcome, is_after: bool) -> Middlebox {
    let mut middlebox = with(Tampering::Http(Failure { outcome, is_after }, ALWAYS));
    send(&mut middlebox, CALLER, [99, 0], SYN, "");
    middlebox
}

/// The receiver, time, sequence number, flags and data of each delivery.
fn send(
    middlebox: &mut Middlebox,
    from: u16,
    numbers: [u32; 2],
    flags: u8,
    data: &str,
) -> Vec<(u16, u64, u32, u8, String)> {
    let (to, mut all) = (CALLER + SERVER - from, Vec::new());
    let link = (Endpoint(from), Endpoint(to));
    assert!(middlebox.intercepts(link));
    for delivery in
        middlebox.carry(link, Nanos::ZERO, &frame([from, to], numbers, flags, data.as_bytes()))
    {
        let Segment { packet, sequence, flags, data, .. } =
            Segment::parse(&delivery.frame).unwrap();
        assert_eq!(packet.to.port(), delivery.to.0);
        all.push((
            delivery.to.0,
            delivery.at.as_millis(),
            sequence,
            flags,
            String::from_utf8_lossy(data).into_owned(),
        ));
    }
    all
}

#[test]
fn a_rejected_request_never_reaches_the_server() {
    let mut middlebox = failing(Outcome::Status(429), false);
    let sent = send(&mut middlebox, CALLER, [100, 500], ACK, REQUEST);
    let [(CALLER, 0, 500, flags, response), (SERVER, 0, 100, RST, _)] = &sent[..] else {
        panic!("{sent:?}")
    };
    assert!(*flags == ACK | FIN && response.starts_with("HTTP/1.1 429 "), "{sent:?}");
    let after = 501 + response.len() as u32;
    assert_eq!(
        send(&mut middlebox, CALLER, [119, 500], ACK, "body"),
        [(CALLER, 0, after, ACK, String::new())]
    );
    assert_eq!(middlebox.hits(0).map(|it| it.1).sum::<u64>(), 1);
}

#[test]
fn a_request_that_may_be_a_retransmission_passes() {
    let mut middlebox =
        with(Tampering::Http(Failure { outcome: Outcome::Status(429), is_after: false }, ALWAYS));
    for _ in 0..2 {
        assert_eq!(
            send(&mut middlebox, CALLER, [100, 500], ACK, REQUEST),
            [(SERVER, 0, 100, ACK, REQUEST.to_owned())]
        );
    }
    assert_eq!(
        send(&mut middlebox, CALLER, [119, 540], ACK, REQUEST)[0].0,
        CALLER,
        "the next one is new"
    );
}

#[test]
fn an_error_replaces_a_final_response() {
    for (response, is_replaced) in
        [("HTTP/1.1 200 OK\r\n", true), ("HTTP/1.1 100 Continue\r\n", false)]
    {
        let mut middlebox = failing(Outcome::Status(503), true);
        assert_eq!(send(&mut middlebox, CALLER, [100, 500], ACK, REQUEST)[0].0, SERVER);
        let sent = send(&mut middlebox, SERVER, [500, 119], ACK, response);
        assert_eq!((sent[0].0, sent[0].2, sent[0].4.contains("503")), (CALLER, 500, is_replaced));
        assert_eq!(
            sent.get(1).map(|it| (it.0, it.2, it.3)),
            is_replaced.then_some((SERVER, 119, RST))
        );
    }
}

#[test]
fn an_error_waits_for_the_response_after_an_interim_one() {
    for (status, is_replaced) in [(100, true), (103, true), (101, false)] {
        let (mut middlebox, interim) =
            (failing(Outcome::Status(503), true), format!("HTTP/1.1 {status} -\r\n\r\n"));
        send(&mut middlebox, CALLER, [100, 500], ACK, REQUEST);
        assert_eq!(send(&mut middlebox, SERVER, [500, 119], ACK, &interim)[0].4, interim);
        let sent = send(&mut middlebox, SERVER, [518, 119], ACK, "HTTP/1.1 200 OK\r\n");
        assert_eq!((sent[0].2, sent[0].4.contains("503")), (518, is_replaced));
    }
}

/// What the caller has of the body at a FIN, if the server sends a head and then these parts, each with its offset.
fn truncated(request: &str, head: &str, parts: &[(u32, &str)]) -> Option<String> {
    let (mut middlebox, mut body) = (failing(Outcome::Truncated, true), String::new());
    let head = format!("HTTP/1.1 {head}");
    send(&mut middlebox, CALLER, [100, 500], ACK, request);
    let start = head.find("\r\n\r\n").unwrap() + 4;
    let parts = parts.iter().map(|(offset, part)| (start as u32 + offset, *part));
    for (offset, part) in [(0, &*head)].into_iter().chain(parts) {
        let sent = send(&mut middlebox, SERVER, [500 + offset, 119], ACK, part);
        body.truncate(offset as usize);
        body += &sent[0].4;
        if sent[0].3 == ACK | FIN {
            assert_eq!((sent[1].0, sent[1].3, middlebox.hits(0).count()), (SERVER, RST, 1));
            return Some(body.split_off(start));
        }
    }
    assert_eq!(middlebox.hits(0).count(), 0);
    None
}

#[test]
fn a_response_ends_early_only_where_the_caller_can_notice() {
    let sized = "200 OK\r\ncontent-LENGTH: 6\r\n\r\n";
    for (head, parts, expected) in [
        (sized, &[(0, "abcdef")][..], Some("abc")),
        (sized, &[(0, "abc"), (3, "def")], Some("abc")),
        (sized, &[(0, "ab"), (0, "ab"), (0, "abcdef")], Some("abc")),
        (sized, &[(2, "cdef"), (0, "abcdef")], None),
        ("200 OK\r\nContent-Length: 1\r\n\r\na", &[], Some("")),
        ("200 OK\r\nTransfer-Encoding: chunked\r\n\r\n6\r\nabcdef\r\n", &[], Some("6\r\nab")),
        ("200 OK\r\nConnection: close\r\n\r\nabcdef", &[], None),
        ("200 OK\r\nContent-Length: 0\r\n\r\n", &[(0, "HTTP/1.1")], None),
        ("304 Not Modified\r\nContent-Length: 6\r\n\r\n", &[(0, "HTTP/1.1")], None),
    ] {
        assert_eq!(truncated(REQUEST, head, parts).as_deref(), expected, "{head} {parts:?}");
    }
    assert_eq!(truncated("HEAD / HTTP/1.1\r\n\r\n", sized, &[(0, "HTTP/1.1")]), None);
}

#[test]
fn a_delay_holds_back_retransmissions_too() {
    for is_after in [false, true] {
        let mut middlebox = failing(Outcome::Delay(Nanos::from_millis(7)), is_after);
        for _ in 0..2 {
            let request = send(&mut middlebox, CALLER, [100, 500], ACK, REQUEST);
            let response = send(&mut middlebox, SERVER, [500, 119], ACK, "HTTP/1.1 200 OK\r\n");
            assert_eq!([request[0].1, response[0].1], if is_after { [0, 7] } else { [7, 0] });
        }
    }
}

#[test]
fn other_protocols_pass_untouched() {
    for data in [
        "GET /k1\r\n",
        "*1\r\n$4\r\nPING\r\n",
        "PRI * HTTP/2.0\r\n",
        "\x16\x03\x01",
        "GET / HTTP/1.1",
    ] {
        let sent = send(&mut failing(Outcome::Status(500), false), CALLER, [100, 500], ACK, data);
        assert_eq!(sent, [(SERVER, 0, 100, ACK, data.to_owned())]);
    }
}

#[test]
fn pieces_arrive_one_after_the_other_until_the_fault_ends() {
    let mut middlebox = with(Tampering::Split(ALWAYS));
    let pieces = send(&mut middlebox, CALLER, [100, 500], ACK, REQUEST);
    assert!(pieces.len() > 1 && pieces.is_sorted_by(|one, next| one.1 < next.1), "{pieces:?}");
    assert_eq!(pieces.into_iter().map(|it| it.4).collect::<String>(), REQUEST);
    assert!(!middlebox.intercepts((Endpoint(SERVER), Endpoint(CALLER))));
    middlebox.lift(0);
    assert!(middlebox.is_idle());
}

#[test]
fn a_reset_follows_a_handshake_or_a_part_of_a_message() {
    let delivered = |stage, flags, data| {
        let all = send(&mut with(Tampering::Reset(stage, ALWAYS)), CALLER, [10, 70], flags, data);
        Vec::from_iter(
            all.into_iter().map(|(to, _, sequence, flags, data)| (to, sequence, flags, data.len())),
        )
    };
    let resets = [(SERVER, 11, RST, 0), (CALLER, 70, RST, 0)];
    let handshake = delivered(ResetStage::Handshake, SYN | ACK, "");
    assert_eq!((handshake[0], &handshake[1..]), ((SERVER, 10, SYN | ACK, 0), &resets[..]));
    let message = delivered(ResetStage::MidMessage, ACK, "ab");
    assert_eq!((message[0], &message[1..]), ((SERVER, 10, ACK, 1), &resets[..]));
    assert_eq!(delivered(ResetStage::Handshake, ACK, "ab"), [(SERVER, 10, ACK, 2)]);
    assert_eq!(delivered(ResetStage::MidMessage, SYN | ACK, "").len(), 1);
}
