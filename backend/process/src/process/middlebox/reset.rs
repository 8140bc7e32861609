//! Forges the frames that reset a TCP connection. `backend/kernel/switch.c` does the same in exact runs.
//!
//! An end accepts an RST only with the next sequence number that it expects (RFC 5961). If that is wrong because other
//! segments are under way, it sends an ACK, to which the other end responds with the right RST.

use super::segment::{RST, Segment};

/// The RSTs for the receiver and for the sender of a frame, if that is a TCP segment with data.
pub(in crate::process) fn both_ends(frame: &[u8]) -> Option<[Vec<u8>; 2]> {
    let segment = Segment::parse(frame).filter(Segment::has_data)?;
    Some([segment.replacement(RST, &[]), segment.reply(segment.acknowledged, RST, &[])])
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
