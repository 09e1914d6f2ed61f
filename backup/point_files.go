// A base lists every block of the store. So the file of a point is decoded one pack at a time, and only a reader that
// builds a catalog keeps the blocks.

package backup

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// detail says whether the packs of a point are read with their Runs.
type detail bool

const (
	withBlocks    detail = true
	withoutBlocks detail = false
)

// readPoint downloads and decodes a file that holds a backuppb.Point. It returns backend.ErrDamaged if the file is
// missing, does not decrypt, or is refused by the bucket.
func readPoint(ctx context.Context, repo *backend.Backend, name string, size int64,
	level detail) (point *backuppb.Point, _ error) {
	err := repo.Scan(ctx, name, size, func(content io.Reader) (err error) {
		point, err = decodePoint(bufio.NewReader(content), level)
		return err
	})
	if errors.Is(err, backend.ErrRefused) {
		// Somebody else may have uploaded the file with their own server-side encryption key. Callers skip damaged
		// files but give up on other errors, and such a file must not keep them from reading the real restore points.
		return nil, fmt.Errorf("%w, so it counts as %w", err, backend.ErrDamaged)
	}
	return point, err
}

// decodePoint decodes the file of a restore point.
//
// It reads one protobuf field at a time, and each pack is one field. If wanted is withoutBlocks, a pack's list of
// blocks (Runs) is dropped as soon as it is decoded. That way the lists of a whole store are never in memory together.
func decodePoint(in *bufio.Reader, wanted detail) (*backuppb.Point, error) {
	point := &backuppb.Point{}
	var field bytes.Buffer
	for {
		if _, err := in.Peek(1); err == io.EOF {
			return point, nil
		} else if err != nil {
			return nil, err
		}
		field.Reset()
		if err := copyField(&field, in); err != nil {
			return nil, err
		}
		if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(field.Bytes(), point); err != nil {
			return nil, err
		}
		if wanted == withoutBlocks && len(point.Packs) > 0 {
			point.Packs[len(point.Packs)-1].Runs = nil
		}
	}
}

// copyField copies the next field of an encoded backuppb.Point from in to out. A Point uses only two of protobuf's wire
// types, and both begin with two varints:
//
//	varint: tag, value
//	bytes:  tag, length, payload
func copyField(out *bytes.Buffer, in *bufio.Reader) error {
	tag, err := binary.ReadUvarint(in)
	if err != nil {
		return err
	}
	valueOrLength, err := binary.ReadUvarint(in)
	if err != nil {
		return err
	}
	out.Write(protowire.AppendVarint(protowire.AppendVarint(nil, tag), valueOrLength))

	switch fieldNumber, wireType := protowire.DecodeTag(tag); wireType {
	case protowire.VarintType:
		return nil // there is no payload
	case protowire.BytesType:
		_, err := io.CopyN(out, in, int64(valueOrLength))
		return err
	default:
		return fmt.Errorf("field %d of the restore point has an unknown type", fieldNumber)
	}
}

// writePoint encodes and uploads a backuppb.Point. Unless lockUntil is zero, nobody can delete the file before then.
func writePoint(ctx context.Context, repo *backend.Backend, name string, content *backuppb.Point,
	lockUntil time.Time) error {
	data, err := proto.MarshalOptions{}.MarshalAppend(backend.Buffer(proto.Size(content)), content)
	if err != nil {
		return err
	}
	return repo.Write(ctx, name, data, lockUntil)
}

// writeProgressFile uploads a temporary file. It requests no S3 object lock, because the file will soon be deleted.
func writeProgressFile(ctx context.Context, repo *backend.Backend, name string, content *backuppb.Point) error {
	var noLock time.Time
	return writePoint(ctx, repo, name, content, noLock)
}
