// Package rpc is the transport for calls between the servers: protobuf messages and raw bytes
// over a framed and multiplexed stream. It also transports errors, deadlines and request ids.
//
// # Stream
//
// Each side first sends a preface of 8 bytes: "MOZR", dataformat.Version (uint16), a zero byte and
// the mode: 0 open, 2 secure. A side that reads anything else, or another mode than its own,
// closes the stream. Frames follow, in both directions. All integers are big endian.
//
// In mode 2 TLS 1.3 follows the prefaces, with a certificate on both sides that only holders of
// the cluster's key can create (see Credentials). The server's first bytes in it are its preface
// again, which confirms to the client that it was accepted.
//
//	offset size field
//	     0    1 kind: 1 call, 2 response, 3 cancel, 4 ping, 5 pong
//	     1    1 flags: 1 in a response: the message is a commonpb.Error
//	            2 in a call: a space and the span of the caller follow the request id, in the
//	            form of W3C's header traceparent
//	     2    1 M, length of the method name (calls only)
//	     3    1 R, length of the request id (calls only)
//	     4    4 time left for the call in milliseconds, 0: no deadline
//	     8    8 call id, chosen by the client, never used twice on a stream
//	    16    4 L, length of the message; at most 4 MiB
//	    20    4 P, length of the payload; at most 8 MiB
//	    24    4 CRC32C of method name, request id and message
//	    28    4 CRC32C of bytes 0..27
//	    32    M method name
//	          R request id
//	          L message, protobuf
//	          P payload, raw; its checksum, if any, is in the message
//
// The header carries the remaining time instead of a deadline, because clocks may differ. A call is
// answered by one response with the same id. After a cancel with that id there may be none. A ping
// is answered by a pong with the same id; a server may also send pongs unasked. Their id is 0, or that
// of a call whose payload is arriving slowly.
// A frame that breaks these rules ends the stream: after damage nothing on it can be trusted.
//
// # Promises
//
//   - A call ends with its ctx, but a payload that is being transferred is completed first.
//   - A stream without any data, not even a pong, is closed, which ends its calls.
//   - After a call has returned, the memory passed to it (in, buf, req, resp) is not used.
//   - A small call does not wait behind a large payload, which has a connection of its own.
//   - Memory is bounded on both sides: the server limits the number of running calls, and the
//     bytes that they carry.
//   - A call is sent at most once. The callers decide whether to repeat it.
package rpc
