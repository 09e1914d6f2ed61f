package check

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/klauspost/reedsolomon"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// shards is a Store with the pieces of one block. The id of a datanode is the number of its piece.
type shards struct {
	Store
	pieces [][]byte
}

func (s shards) Read(_ context.Context, n *commonpb.Node, req *dnpb.ReadRequest, _ []byte) (*dnpb.ReadResponse, []byte, error) {
	i, err := strconv.Atoi(n.Id)
	if req.Background || !req.Throttled {
		return nil, nil, errors.New("the datanode's pauses would add to those of the check")
	}
	resp, payload := &dnpb.ReadResponse{}, s.pieces[i][req.Offset:][:req.Length]
	for unit := range slices.Chunk(payload, unitSize) {
		resp.Checksums = append(resp.Checksums, updateCRC(0, unit))
	}
	return resp, payload, err
}

// encode returns the pieces of a block in the scheme 2+2.
func encode(t *testing.T, content []byte) (pieces [][]byte) {
	code, err := reedsolomon.New(2, 2)
	pieces = make([][]byte, 4)
	for stripe := range slices.Chunk(content, 2*cellSize) {
		cells, _ := code.Split(slices.Clone(stripe))
		if err = code.Encode(cells); err != nil {
			t.Fatal(err)
		}
		for i := range pieces {
			pieces[i] = append(pieces[i], cells[i]...)
		}
	}
	le := binary.LittleEndian
	for i := range pieces {
		for unit := range slices.Chunk(content, unitSize) {
			pieces[i] = le.AppendUint32(pieces[i], updateCRC(0, unit))
		}
		pieces[i] = le.AppendUint32(le.AppendUint64(pieces[i], uint64(len(content))), updateCRC(0, content))
	}
	return pieces
}

// A faulty writer has stored a wrong piece with a matching checksum, so no datanode can notice the damage.
func TestPiecesThatDoNotFit(t *testing.T) {
	content := make([]byte, 2*cellSize+1001)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	b := block{length: uint64(len(content)), crc: updateCRC(0, content)}
	for name, c := range map[string]struct {
		piece, offset int
		want          string
	}{
		"none":                      {-1, 0, "[]"},
		"parity":                    {2, 7, "[WARNING damaged-copy 2]"},
		"parity of the last stripe": {3, cellSize + 500, "[WARNING damaged-copy 3]"},
		"trailer":                   {1, cellSize + 510, "[WARNING damaged-copy 1]"},
		"data":                      {0, 7, "[ERROR lost-blocks ]"},
	} {
		t.Run(name, func(t *testing.T) {
			store, members := shards{pieces: encode(t, content)}, []*replicaListing{}
			for i, piece := range store.pieces {
				if i == c.piece {
					piece[c.offset] ^= 1
				}
				members = append(members, &replicaListing{node: &commonpb.Node{Id: strconv.Itoa(i)},
					stored: map[uint64]*dnpb.StoredBlock{0: {Crc32C: updateCRC(0, piece)}}})
			}
			d := &data{metadata: &metadata{}, store: store, report: &ompb.CheckReport{},
				options: Options{Step: func(float64) error { return nil }}}
			flaws, _, err := d.readBlock(t.Context(), b, &commonpb.Encoding{Data: 2, Parity: 2}, members)
			var got []string
			for _, f := range flaws {
				got = append(got, fmt.Sprint(f.severity, " ", f.kind, " ", f.node))
			}
			if err != nil {
				t.Errorf("looking for flaws: got %v, want no error", err)
			} else if fmt.Sprint(got) != c.want {
				t.Errorf("the flaws are %v, want %s", got, c.want)
			}
		})
	}
}
