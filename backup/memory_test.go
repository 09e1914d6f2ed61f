package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// BenchmarkTenMillionBlocks reports the peak resident memory of the process, on Linux, up to the end of each step: the
// first backup, a round, a second base, and a base of a new Writer. The store and the bucket are made up, and hold
// nothing in memory. Run it alone. "ozone backup run" collects garbage as with GOGC=15.
func BenchmarkTenMillionBlocks(b *testing.B) {
	om := &madeUpStore{dir: b.TempDir(), blocks: 10_000_000, index: 1, block: make([]byte, madeUpBlock)}
	c := client.New(om, om, client.DefaultConfig())
	defer c.Close()
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	open := func() *Writer {
		repo, err := backend.Open(b.Context(), backend.Options{Address: "http://key:secret@host/bucket",
			Password: "long enough", Transport: sparseBucket(om.dir)}, true)
		must(err)
		w, err := NewWriter(b.Context(), Store{Client: c, OMs: []ombackup.Source{om}}, repo, Config{Keep: 30 * day})
		must(err)
		return w
	}
	round := func(w *Writer, step string, base bool, blocks uint64) {
		must(w.Round(b.Context(), false))
		sent, _ := w.Progress()
		if sent != blocks*madeUpBlock {
			b.Fatalf("%v: bytes sent for %v: got %v, want %v", step, w.Last().Name(), sent, blocks*madeUpBlock)
		}
		if w.Last().IsBase() != base {
			b.Fatalf("%v: IsBase of %v: got %v, want %v", step, w.Last().Name(), w.Last().IsBase(), base)
		}
		var used syscall.Rusage
		must(syscall.Getrusage(syscall.RUSAGE_SELF, &used))
		b.ReportMetric(float64(used.Maxrss)*1024/1e6, "MB-"+step)
		om.before, om.blocks, om.index = om.blocks, om.blocks+madeUpRound, om.index+1
	}
	w := open()
	round(w, "1-first", true, om.blocks)
	round(w, "2-round", false, madeUpRound)
	w.header = ombackup.Header{}
	round(w, "3-base", true, madeUpRound)
	round(open(), "4-restart", true, madeUpRound)
}

const (
	// madeUpBlock is small, to save time. But it fills whole packs, and takes as much space in all lists as 4 KiB do.
	madeUpBlock = 800
	madeUpRound = 100_000 // blocks
)

// madeUpStore is an om and a datanode with equal blocks, in containers of a million.
type madeUpStore struct {
	client.Blocks
	dir                   string
	block                 []byte
	before, blocks, index uint64
	ahead                 time.Duration // of its clock
}

func (m *madeUpStore) Node(*commonpb.Node) client.Blocks { return m }

func (m *madeUpStore) Read(_ context.Context, _ *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	sums := crc32c.Units(nil, m.block, checksumUnit)
	return &dnpb.ReadResponse{BlockLength: madeUpBlock, Unit: checksumUnit, Checksums: sums},
		append(buf[:0], m.block...), nil
}

func (m *madeUpStore) Submit(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	resp := &ompb.Response{}
	switch {
	case req.GetGetBackupState() != nil:
		resp.Result = &ompb.Response_BackupState{BackupState: &ompb.BackupState{Cluster: "c", KeptNs: int64(time.Hour)}}
	case req.GetGetGroup() != nil:
		resp.Result = &ompb.Response_Group{Group: &ompb.GroupInfo{ClusterId: "c", Applied: m.index}}
	case req.GetListContainerBlocks() != nil:
		resp.Result = &ompb.Response_ContainerBlocks{ContainerBlocks: &ompb.ContainerBlocks{Nodes: []*commonpb.Node{{Id: "dn"}}}}
	case req.GetGetBackup() != nil:
		part, err := m.part(req.GetGetBackup())
		resp.Result = &ompb.Response_Backup{Backup: part}
		return resp, err
	}
	return resp, nil
}

// part answers like om's spool. The metadata are 10 bytes for each block, a tenth of the truth; they only pass through.
func (m *madeUpStore) part(req *ompb.GetBackup) (*ompb.BackupPart, error) {
	file, err := os.OpenFile(fmt.Sprint(m.dir, "/", m.index), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if req.Id == "" {
		if err := file.Truncate(0); err != nil { // a round that is repeated may get a shorter answer
			return nil, err
		}
		first, crc := min(req.Have, 1)*m.before, crc32c.Units(nil, m.block, checksumUnit)[0]
		h := ombackup.Header{Cluster: "c", Index: m.index, Term: 1, After: req.Have, Time: time.Now().Add(m.ahead), WithBlocks: true}
		err = ombackup.Write(file, h, func(w io.Writer) error {
			err := ombackup.WriteBlocks(w, func(yield func(uint64, *ompb.ContainerBlock) bool) {
				block := &ompb.ContainerBlock{Length: madeUpBlock, Crc32C: crc}
				for i := first; i < m.blocks; i++ {
					block.Local = 1<<50 + i
					yield(1+i/1e6, block)
				}
			})
			if err == nil {
				_, err = io.CopyN(w, rand.NewChaCha8([32]byte{}), int64(10*(m.blocks-first)))
			}
			return err
		})
	}
	size, _ := file.Seek(0, io.SeekEnd)
	data := make([]byte, 1<<20)
	n, _ := file.ReadAt(data, int64(req.Offset))
	return &ompb.BackupPart{Id: "id", Size: uint64(size), Data: data[:n]}, err
}

// sparseBucket is a bucket in a folder. Of packs it keeps only the size.
type sparseBucket string

func (dir sparseBucket) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	w, query := httptest.NewRecorder(), r.URL.Query()
	path := func(key string) string { return filepath.Join(string(dir), "key="+url.QueryEscape(key)) }
	name := path(strings.TrimPrefix(r.URL.Path, "/bucket/"))
	switch {
	case query.Has("location"):
		fmt.Fprint(w, "<LocationConstraint/>")
	case query.Has("object-lock"):
		w.WriteHeader(http.StatusNotFound)
	case query.Has("list-type"):
		fmt.Fprint(w, "<ListBucketResult/>")
	case query.Has("versions"):
		names, _ := filepath.Glob(path(query.Get("prefix")) + "*")
		var list bytes.Buffer
		for _, name := range names {
			key, _ := url.QueryUnescape(strings.TrimPrefix(name, path("")))
			if info, err := os.Stat(name); err == nil {
				fmt.Fprintf(&list, "<Version><Key>%s</Key><Size>%d</Size></Version>", key, info.Size())
			}
		}
		fmt.Fprintf(w, "<ListVersionsResult>%s</ListVersionsResult>", &list)
	case r.Method == http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
		err = os.Remove(name)
	case r.Method == http.MethodPut:
		file, err := os.Create(name)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		if err = file.Truncate(r.ContentLength); err == nil && !strings.Contains(r.URL.Path, packsFolder) {
			_, err = io.Copy(file, r.Body)
		}
		return w.Result(), err
	default:
		return http.NewFileTransport(http.Dir(dir)).RoundTrip(&http.Request{Method: r.Method, Header: r.Header,
			URL: &url.URL{Path: "/" + filepath.Base(name)}})
	}
	return w.Result(), err
}
