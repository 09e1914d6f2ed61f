package partsums

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"testing"

	"github.com/minio/crc64nvme"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestCombineCRC(t *testing.T) {
	r := rand.New(rand.NewPCG(testenv.Seed(t), 2))
	data := make([]byte, 100_000)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	b32 := func(table uint32) func([]byte) []byte {
		return func(b []byte) []byte {
			return binary.BigEndian.AppendUint32(nil, crc32.Checksum(b, crc32.MakeTable(table)))
		}
	}
	sums := map[string]func([]byte) []byte{
		"CRC32": b32(crc32.IEEE), "CRC32C": b32(crc32.Castagnoli),
		"CRC64NVME": func(b []byte) []byte { return binary.BigEndian.AppendUint64(nil, crc64nvme.Checksum(b)) },
	}
	for name, sum := range sums {
		for range 20 {
			var parts []*ompb.PartInfo
			for at := 0; at < len(data); {
				n := min(r.IntN(40_000), len(data)-at)
				value := base64.StdEncoding.EncodeToString(sum(data[at : at+n]))
				parts = append(parts, &ompb.PartInfo{Size: uint64(n), Checksums: []*ompb.Checksum{{Algorithm: name, Value: value}}})
				at += n
			}
			got, err := combine(name, FullObject, parts)
			want := base64.StdEncoding.EncodeToString(sum(data))
			if err != nil {
				t.Fatalf("%s of %d parts: got %v, want no error", name, len(parts), err)
			}
			if got.Value != want {
				t.Fatalf("%s of %d parts: got %v, want %v", name, len(parts), got.Value, want)
			}
		}
	}
}
