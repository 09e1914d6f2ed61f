package s3g_test

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// copyModel knows the content of each block of each key in a bucket.
type copyModel struct {
	*testing.T
	store   *client.Client
	url     string
	objects map[string][]string
	seen    map[[2]uint64]bool // all blocks that any key has had
}

// TestRandomRangeCopies copies ranges of objects and of their copies, deletes objects, and undoes that. A range of whole
// blocks must take no new ones, the quota must count every copy, and a purge must free just the blocks of no key.
func TestRandomRangeCopies(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	random := testenv.Rand(t)
	m := &copyModel{T: t, objects: map[string][]string{}, seen: map[[2]uint64]bool{}}
	m.store = standalone.ClientOf(ozonetest.Start(t))
	m.url = serveStore(t, s3g.DefaultConfig(), m.store, zerolog.Nop()) + "/bucket/"
	expect(t, "PUT", m.url, "", 200, "")
	for step := range 60 {
		key := fmt.Sprint("key", step)
		if len(m.objects) < 3 {
			m.build(key, 1+random.IntN(6))
			continue
		}
		source := slices.Sorted(maps.Keys(m.objects))[random.IntN(len(m.objects))]
		switch first := random.IntN(len(m.objects[source])); random.IntN(6) {
		case 0, 1:
			expect(t, "DELETE", m.url+source, "", 204, "")
			delete(m.objects, source)
		case 2:
			m.deleteAndUndo(source)
		default:
			end := first + 1 + random.IntN(len(m.objects[source])-first)
			m.copyRange(source, key, first, end, random.IntN(4)/3, random.IntN(4)/3)
		}
		m.verify()
	}
}

func (m *copyModel) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

// build makes an object of appends, each of which is a block.
func (m *copyModel) build(key string, blocks int) {
	const size = 1000
	for i := range blocks {
		block := string(s3raw.RandomBytes(size))
		expect(m, "PUT", m.url+key, block, 200, "", "X-Amz-Write-Offset-Bytes", fmt.Sprint(i*size))
		m.objects[key] = append(m.objects[key], block)
	}
}

// copyRange copies the blocks [first, end) of source, without some bytes at the front and at the back.
func (m *copyModel) copyRange(source, key string, first, end, front, back int) {
	blocks := m.objects[source][first:end]
	content := strings.Join(blocks, "")
	content = content[front : len(content)-back]
	offset := len(strings.Join(m.objects[source][:first], "")) + front
	upload := m.url + key + "?uploadId=" + createUpload(m.T, m.url+key, "X-Amz-Checksum-Algorithm", "SHA256")
	expect(m, "PUT", upload+"&partNumber=1", "", 200, "", "X-Amz-Copy-Source", "bucket/"+source,
		"X-Amz-Copy-Source-Range", fmt.Sprint("bytes=", offset, "-", offset+len(content)-1))

	// The completion is refused unless the part has these digests.
	sum := sha256.Sum256([]byte(content))
	expect(m, "POST", upload, fmt.Sprintf("<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%x</ETag>"+
		"<ChecksumSHA256>%s</ChecksumSHA256></Part></CompleteMultipartUpload>",
		md5.Sum([]byte(content)), base64.StdEncoding.EncodeToString(sum[:])), 200, "")

	isAligned := front+back == 0
	if isShared := slices.Equal(m.blocksOf(key), m.blocksOf(source)[first:end]); isShared != isAligned {
		m.Fatalf("%s shares the blocks %d to %d of %s: got %v, want %v", key, first, end, source, isShared, isAligned)
	}
	m.objects[key] = blocks
	if !isAligned {
		m.objects[key] = []string{content}
	}
}

func (m *copyModel) deleteAndUndo(key string) {
	bucket := client.S3Bucket("bucket")
	before, err := m.store.PlanUndo(m.Context(), bucket, client.UndoOptions{})
	m.must(err)
	expect(m, "DELETE", m.url+key, "", 204, "")
	plan, err := m.store.PlanUndo(m.Context(), bucket, client.UndoOptions{At: before.Began})
	m.must(err)
	_, err = m.store.Restore(m.Context(), bucket, plan.Steps, "")
	m.must(err)
}

func (m *copyModel) blocksOf(key string) (ids [][2]uint64) {
	object, err := m.store.GetObject(m.Context(), client.KeyRef{BucketRef: client.S3Bucket("bucket"), Key: key}, "")
	m.must(err)
	locations, err := object.Locations(m.Context())
	m.must(err)
	for _, l := range locations {
		ids = append(ids, [2]uint64{l.Container, l.Local})
	}
	return ids
}

func (m *copyModel) verify() {
	_, err := m.store.PurgeHistory(m.Context(), client.S3Bucket("bucket"), client.PurgeOptions{})
	m.must(err)
	needed := map[[2]uint64]bool{}
	var size uint64
	for key, blocks := range m.objects {
		want := strings.Join(blocks, "")
		if _, got := expect(m, "GET", m.url+key, "", 200, ""); got != want {
			m.Fatalf("%s: got %d bytes that differ from the %d wanted", key, len(got), len(want))
		}
		size += uint64(len(want))
		for _, id := range m.blocksOf(key) {
			needed[id] = true
			m.seen[id] = true
		}
	}
	usage, err := m.store.Usage(m.Context(), client.UsageScope{Bucket: client.S3Bucket("bucket")})
	m.must(err)
	if usage.Bytes != size {
		m.Fatalf("the quota counts %d bytes, want %d", usage.Bytes, size)
	}
	for id := range m.seen {
		isUsed, err := m.store.BlockInUse(m.Context(), id[0], id[1])
		m.must(err)
		if isUsed != needed[id] {
			m.Fatalf("block %v is in use: got %v, want %v", id, isUsed, needed[id])
		}
	}
}
