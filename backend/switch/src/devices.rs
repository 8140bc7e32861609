//! The network devices that lead to the switch.

use crate::rtnl::FIRST_DEVICE;
use chaos_network::Endpoint;

/// The MAC address of the clients and of all nodes but containers. Without ARP, a device sends to its
/// own address. The switch's devices have another one, so that the kernel there ignores the frames.
pub const NODE_MAC: [u8; 6] = [0x02, 0, 0, 0, 0, 0x01];

/// The device of an endpoint in the switch's namespace.
pub fn device(endpoint: Endpoint) -> u32 {
    FIRST_DEVICE + u32::from(endpoint.0)
}

/// The endpoint of a device in the switch's namespace.
pub fn endpoint(device: u32) -> Option<Endpoint> {
    u16::try_from(device.checked_sub(FIRST_DEVICE)?).ok().map(Endpoint)
}
