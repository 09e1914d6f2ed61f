package connlimit

import (
	"net"

	"golang.org/x/sys/unix"
)

// unsentBytes returns the bytes that the peer has not acknowledged, or 0 if the socket is closed.
func unsentBytes(c *net.TCPConn) int {
	var n uint32
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			// After a reset, the kernel still reports the length of the queue that it has dropped.
			if _, err := unix.Getpeername(int(fd)); err == nil {
				n, _ = unix.IoctlGetUint32(int(fd), unix.SIOCOUTQ)
			}
		})
	}
	return int(n)
}
