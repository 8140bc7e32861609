//! Forges the frames that reset a TCP connection. `backend/kernel/switch.c` does the same in exact runs.
//!
//! An end accepts an RST only with the next sequence number that it expects (RFC 5961). If that is wrong because other
//! segments are under way, it sends an ACK, to which the other end responds with the right RST.

use super::segment::{ACK, RST, SYN, Segment};
use super::{Delivery, GAP, Link};
use chaos_node::{Nanos, Rng};
use chaos_plan::faults::ladder;
use chaos_plan::faults::reset::ResetStage;

/// The RSTs for the receiver and for the sender of a frame, if that is a TCP segment with data.
pub fn both_ends(frame: &[u8]) -> Option<[Vec<u8>; 2]> {
    let segment = Segment::parse(frame).filter(Segment::has_data)?;
    Some([segment.replacement(RST, &[]), segment.reply(segment.acknowledged, RST, &[])])
}

/// A segment or its first bytes, and then an RST for each end. None if the segment does not belong to this stage.
pub(super) fn at_stage(
    stage: ResetStage,
    (sender, receiver): Link,
    segment: &Segment<'_>,
    at: Nanos,
    rng: &mut Rng,
) -> Option<Vec<Delivery>> {
    let (bytes, delay) = match stage {
        // The RST may meet any of the system calls that follow `connect`.
        ResetStage::Handshake if segment.flags & (SYN | ACK) == SYN | ACK => {
            (0, ladder(Nanos(4_000), Nanos::from_millis(1), rng))
        }
        ResetStage::MidMessage if segment.has_data() && segment.data.len() > 1 => {
            (rng.within(1..=segment.data.len() as u64 - 1) as usize, GAP)
        }
        _ => return None,
    };
    let frame = segment.piece(0..bytes);
    let mut next = *segment;
    next.sequence = Segment::parse(&frame)?.end();
    Some(vec![
        Delivery { to: receiver, at, frame },
        Delivery { to: receiver, at: at + delay, frame: next.replacement(RST, &[]) },
        Delivery {
            to: sender,
            at: at + delay,
            frame: segment.reply(segment.acknowledged, RST, &[]),
        },
    ])
}

#[cfg(test)]
mod tests {
    use super::super::segment::{ACK, SYN, frame};
    use super::{RST, Segment, both_ends};

    #[test]
    fn only_a_segment_with_data_resets() {
        assert_eq!(both_ends(&frame([1, 2], [30, 40], ACK, b"")), None);
        assert_eq!(both_ends(&frame([1, 2], [30, 40], SYN, b"x")), None);
        let rsts = both_ends(&frame([1, 2], [30, 40], ACK, b"x")).unwrap();
        let rsts = rsts.each_ref().map(|it| Segment::parse(it).unwrap());
        assert_eq!(
            rsts.map(|it| (it.packet.to.port(), it.sequence, it.flags)),
            [(2, 30, RST), (1, 40, RST)]
        );
    }
}
