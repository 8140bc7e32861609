//! A capture as pcapng, for Wireshark and `tshark`.
//!
//! Each packet appears once, when it was sent, and its comment says what became of it. The run begins in 1970, so
//! `frame.time_epoch` is the time of all other reports.

use chaos::explanation::{Run, words};
use chaos::facts::capture::{Capture, Packet, SNAP_LENGTH};
use chaos::text::one_line;
use chaos_property::{Drop, FaultRecord};
use pcap_file::DataLink;
use pcap_file::pcapng::blocks::enhanced_packet::{EnhancedPacketBlock, EnhancedPacketOption};
use pcap_file::pcapng::blocks::interface_description::InterfaceDescriptionBlock;
use pcap_file::pcapng::blocks::name_resolution::{Ipv4Record, NameResolutionBlock, Record};
use pcap_file::pcapng::blocks::opt_common::CommonOption;
use pcap_file::pcapng::{PcapNgWriteError, PcapNgWriter};
use std::collections::BTreeMap;
use std::io::Write;
use std::net::Ipv4Addr;

/// Where an IPv4 header has its two addresses.
const SOURCE: usize = 12;
const DESTINATION: usize = 16;

pub(super) fn write(
    out: &mut dyn Write,
    capture: &Capture,
    run: &Run<'_>,
) -> Result<(), PcapNgWriteError> {
    let mut writer = PcapNgWriter::new(out)?;
    writer.write_pcapng_block(InterfaceDescriptionBlock::new(DataLink::RAW, SNAP_LENGTH as u32))?;
    writer.write_pcapng_block(names(capture, run))?;
    let faults = run.faults();
    for packet in &capture.packets {
        let comment = CommonOption::Comment(fate(packet, &faults).into());
        writer.write_pcapng_block(EnhancedPacketBlock {
            interface_id: 0,
            timestamp: packet.sent.into(),
            original_len: packet.length as u32,
            data: (&packet.bytes).into(),
            options: vec![EnhancedPacketOption::Common(comment)],
        })?;
    }
    Ok(())
}

fn names(capture: &Capture, run: &Run<'_>) -> NameResolutionBlock<'static> {
    let (names, mut nodes) = (run.names(), BTreeMap::new());
    for packet in &capture.packets {
        for (at, node) in [(SOURCE, packet.from), (DESTINATION, packet.to)] {
            if let Some(address) = packet.bytes.get(at..).and_then(<[u8]>::first_chunk::<4>) {
                nodes.insert(Ipv4Addr::from(*address), node);
            }
        }
    }
    let record =
        |(ip_addr, node)| Record::Ipv4(Ipv4Record { ip_addr, names: vec![names.of(node).into()] });
    NameResolutionBlock { records: nodes.into_iter().map(record).collect(), options: Vec::new() }
}

fn fate(packet: &Packet, faults: &[FaultRecord]) -> String {
    let Some(arrived) = packet.arrived.first() else {
        let reason = packet.dropped(faults);
        return match faults.iter().find(|it| reason == Some(Drop::Fault(it.index))) {
            Some(fault) => format!("dropped by fault {}: {}", fault.index, one_line(&fault.what)),
            None => "dropped".to_owned(),
        };
    };
    let forged = if packet.is_forged { "injected by a fault, and " } else { "" };
    let twice = if packet.arrived.len() > 1 { ", and duplicated" } else { "" };
    format!("{forged}delivered after {}{twice}", words::span(arrived.saturating_sub(packet.sent)))
}
