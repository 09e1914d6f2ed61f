package rpc

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Limits of one frame.
const (
	MaxMessage = 4 << 20 // bytes of a protobuf message
	MaxPayload = 8 << 20 // bytes of a raw payload
)

// protocol is the name of this protocol in TLS.
const protocol = "mini-ozone-rpc/1"

const (
	prefaceLen = 8
	headerLen  = 32
	maxName    = math.MaxUint8 // method name, request id
)

type kind uint8

const (
	kindCall kind = iota + 1
	kindResponse
	kindCancel
	kindPing
	kindPong
)

// Flags of a frame.
const (
	flagError = 1 // in a response: the message is a commonpb.Error
	flagTrace = 2 // in a call: a space and the span of the caller follow the request id
)

// header is the fixed part of a frame; see the package comment.
type header struct {
	kind         kind
	flags        uint8
	methodLen    int
	requestIDLen int
	timeLeft     time.Duration // whole milliseconds; 0: none
	call         uint64
	messageLen   int
	payloadLen   int
	bodyCRC      uint32
}

// bodyLen returns how many bytes are between header and payload.
func (h *header) bodyLen() int { return h.methodLen + h.requestIDLen + h.messageLen }

// put encodes h into the first headerLen bytes of b.
func (h *header) put(b []byte) {
	b[0] = byte(h.kind)
	b[1] = h.flags
	b[2] = byte(h.methodLen)
	b[3] = byte(h.requestIDLen)
	binary.BigEndian.PutUint32(b[4:], millis(h.timeLeft))
	binary.BigEndian.PutUint64(b[8:], h.call)
	binary.BigEndian.PutUint32(b[16:], uint32(h.messageLen))
	binary.BigEndian.PutUint32(b[20:], uint32(h.payloadLen))
	binary.BigEndian.PutUint32(b[24:], h.bodyCRC)
	binary.BigEndian.PutUint32(b[28:], crc32c.Sum(b[:28]))
}

// parseHeader decodes and checks the first headerLen bytes of b.
func parseHeader(b []byte) (header, error) {
	if crc32c.Sum(b[:28]) != binary.BigEndian.Uint32(b[28:]) {
		return header{}, ozerr.New(ozerr.ChecksumMismatch, "frame header is damaged")
	}
	h := header{
		kind: kind(b[0]), flags: b[1], methodLen: int(b[2]), requestIDLen: int(b[3]),
		timeLeft: time.Duration(binary.BigEndian.Uint32(b[4:])) * time.Millisecond,
		call:     binary.BigEndian.Uint64(b[8:]),
		bodyCRC:  binary.BigEndian.Uint32(b[24:]),
	}
	message := binary.BigEndian.Uint32(b[16:])
	payload := binary.BigEndian.Uint32(b[20:])
	isControlFrame := h.kind > kindResponse // a cancel, a ping or a pong
	switch {
	case h.kind < kindCall || h.kind > kindPong:
		return header{}, ozerr.New(ozerr.InvalidRequest, "frame of unknown kind %d", b[0])
	case message > MaxMessage || payload > MaxPayload:
		return header{}, ozerr.New(ozerr.InvalidRequest, "frame too large: message %d, payload %d", message, payload)
	case isControlFrame && message+payload > 0:
		return header{}, ozerr.New(ozerr.InvalidRequest, "frame of kind %d with content", b[0])
	case h.kind != kindCall && h.methodLen+h.requestIDLen > 0:
		return header{}, ozerr.New(ozerr.InvalidRequest, "frame of kind %d with a name", b[0])
	}
	h.messageLen = int(message)
	h.payloadLen = int(payload)
	return h, nil
}

// millis rounds d up to milliseconds, so that a deadline never becomes 0, which means none.
func millis(d time.Duration) uint32 {
	if d <= 0 {
		return 0
	}
	return uint32(min((d+time.Millisecond-1)/time.Millisecond, math.MaxUint32))
}
