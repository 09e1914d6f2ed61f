package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// entryVersion is the first byte of an entry of feature level 0. Each level adds one. A node
// stops at an unknown version, because its state would differ from the others'.
const entryVersion = 1

// Field numbers of ompb.Request that the leader stamps.
const (
	fieldTime     protowire.Number = 6
	fieldEntropy  protowire.Number = 7
	fieldEarliest protowire.Number = 100
	fieldLatest   protowire.Number = 101
)

// stamp is the time of a request in Unix nanoseconds. earliest and latest are 0 if they are
// equal to time.
type stamp struct{ time, earliest, latest int64 }

var errEntry = errors.New("raftnode: malformed entry")

// newEntry starts an entry of n requests with a feature level.
func newEntry(level uint32, n, size int) []byte {
	const headerBytes = 8
	const stampBytes = 64 // what appendRequest adds to each request, rounded up
	b := make([]byte, 0, headerBytes+size+n*stampBytes)
	b = append(b, entryVersion+byte(level))
	return binary.AppendUvarint(b, uint64(n))
}

// appendRequest appends a marshalled request to the log entry b, preceded by its length.
//
// To set the request's time stamp and random bytes without marshalling it again, appendRequest writes these fields
// right after it. In protobuf the last value of a field wins, so they override anything that a client has sent.
func appendRequest(b, req []byte, s stamp, entropy []byte) []byte {
	n := len(req) + sizeInt(fieldTime, s.time) + sizeInt(fieldEarliest, s.earliest) + sizeInt(fieldLatest, s.latest) +
		protowire.SizeTag(fieldEntropy) + protowire.SizeBytes(len(entropy))
	b = binary.AppendUvarint(b, uint64(n))
	b = append(b, req...)
	b = appendInt(b, fieldTime, s.time)
	b = protowire.AppendTag(b, fieldEntropy, protowire.BytesType)
	b = protowire.AppendBytes(b, entropy)
	b = appendInt(b, fieldEarliest, s.earliest)
	return appendInt(b, fieldLatest, s.latest)
}

func sizeInt(field protowire.Number, v int64) int {
	return protowire.SizeTag(field) + protowire.SizeVarint(uint64(v))
}

func appendInt(b []byte, field protowire.Number, v int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), uint64(v))
}

// splitEntry returns the feature level of an entry and its marshalled requests.
func splitEntry(release ompb.Release, b []byte) (level uint32, bodies [][]byte, err error) {
	// The first byte is entryVersion plus the level. The number of requests follows, then each with its length.
	if len(b) == 0 || b[0] < entryVersion {
		return 0, nil, fmt.Errorf("%w: unknown version", errEntry)
	}
	level = uint32(b[0] - entryVersion)
	if err := checkLevel(release, level); err != nil {
		return 0, nil, err
	}
	count, b, err := uvarint(b[1:])
	if err != nil {
		return 0, nil, err
	}
	if count > uint64(len(b)) { // each request takes a byte at least, and a wrong count must not exhaust the memory
		return 0, nil, fmt.Errorf("%w: %d requests in %d bytes", errEntry, count, len(b))
	}
	bodies = make([][]byte, 0, count)
	for range count {
		var n uint64
		if n, b, err = uvarint(b); err != nil {
			return 0, nil, err
		}
		if n > uint64(len(b)) {
			return 0, nil, fmt.Errorf("%w: request of %d bytes in %d", errEntry, n, len(b))
		}
		bodies = append(bodies, b[:n])
		b = b[n:]
	}
	if len(b) != 0 {
		return 0, nil, fmt.Errorf("%w: %d bytes too many", errEntry, len(b))
	}
	return level, bodies, nil
}

// decodeRequests decodes the requests of a raft entry, and clears the fields that need a feature level above level.
// During an upgrade, oms of the older release ignore such fields, and all oms must apply an entry in the same way.
func decodeRequests(release ompb.Release, level uint32, bodies [][]byte) ([]*ompb.Request, error) {
	reqs := make([]*ompb.Request, len(bodies))
	for i, body := range bodies {
		reqs[i] = new(ompb.Request)
		if err := proto.Unmarshal(body, reqs[i]); err != nil {
			return nil, fmt.Errorf("%w: %w", errEntry, err)
		}
		if reqs[i].HasRetiredField() {
			return nil, errRetired
		}
		if level < release.Level() {
			release.ClearAbove(reqs[i].ProtoReflect(), level)
		}
	}
	return reqs, nil
}

// errTooOld means that a newer version of om has written the state. It is not damaged.
var errTooOld = errors.New("this version of the metadata server is too old for its metadata")

// checkLevel returns errTooOld if the release does not support the feature level.
func checkLevel(release ompb.Release, level uint32) error {
	if level > release.Level() {
		return fmt.Errorf("%w: they have feature level %d, and it supports %d; install the newer version again",
			errTooOld, level, release.Level())
	}
	return nil
}

func uvarint(b []byte) (uint64, []byte, error) {
	v, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, fmt.Errorf("%w: cut short", errEntry)
	}
	return v, b[n:], nil
}
