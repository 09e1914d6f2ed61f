//go:build !linux

package connlimit

import "net"

// Only Linux counts the queues of sockets against a memory limit.

func unsentBytes(*net.TCPConn) int { return 0 }
