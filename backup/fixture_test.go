package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// memoryBucket is a bucket at a MinIO, with object lock and one version of each file.
type memoryBucket struct {
	mu       sync.Mutex
	files    map[string]memoryFile
	version  string // the id of all versions
	unlisted string // a file that listings hide
	// failure returns the status that replaces the response to a request, or 0. The request has its effect anyway.
	failure func(method, name string) int
}

type memoryFile struct {
	content     []byte
	stored      time.Time
	lockedUntil string
}

// failOn makes the requests fail for the files whose names contain a text.
func (b *memoryBucket) failOn(method, text string, status int) {
	b.failure = func(m, name string) int {
		if m == method && strings.Contains(name, text) {
			return status
		}
		return 0
	}
}

// damage replaces the content of a file, and keeps its size.
func (b *memoryBucket) damage(name string) {
	file := b.files[name]
	file.content = make([]byte, len(file.content))
	b.files[name] = file
}

func (b *memoryBucket) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(cmp.Or[io.Reader](r.Body, http.NoBody))
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	w, name := httptest.NewRecorder(), strings.TrimPrefix(r.URL.Path, "/bucket/")
	w.Header().Set("Server", "MinIO")
	if name == "" {
		b.serveBucket(w, r.URL.Query())
	} else {
		b.serveFile(w, r, name, body)
	}
	if b.failure != nil {
		if status := b.failure(r.Method, name); status != 0 {
			w = &httptest.ResponseRecorder{Code: status}
		}
	}
	return w.Result(), nil
}

func (b *memoryBucket) serveBucket(w io.Writer, query url.Values) {
	switch {
	case query.Has("object-lock"):
		fmt.Fprint(w, "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	case query.Has("list-type") && query.Get("prefix") == pointsFolder:
		fmt.Fprint(w, "<ListBucketResult>")
		for name := range b.files {
			if strings.HasPrefix(name, pointsFolder) {
				fmt.Fprintf(w, "<CommonPrefixes><Prefix>%s/</Prefix></CommonPrefixes>", path.Dir(name))
			}
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case query.Has("versions"):
		fmt.Fprint(w, "<ListVersionsResult>")
		for _, name := range slices.Sorted(maps.Keys(b.files)) {
			if f := b.files[name]; strings.HasPrefix(name, query.Get("prefix")) && name != b.unlisted {
				fmt.Fprintf(w, "<Version><Key>%s</Key><VersionId>%s</VersionId><Size>%d</Size>"+
					"<LastModified>%s</LastModified></Version>", name, b.version, len(f.content),
					f.stored.Format(time.RFC3339Nano))
			}
		}
		fmt.Fprint(w, "</ListVersionsResult>")
	default:
		fmt.Fprint(w, "<Nothing/>")
	}
}

func (b *memoryBucket) serveFile(w http.ResponseWriter, r *http.Request, name string, body []byte) {
	file, exists := b.files[name]
	switch retention := r.URL.Query().Has("retention"); {
	case r.Method == http.MethodPut && !retention:
		b.files[name] = memoryFile{body, time.Now(), r.Header.Get("X-Amz-Object-Lock-Retain-Until-Date")}
	case !exists:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodPut:
		_, date, _ := strings.Cut(string(body), "<RetainUntilDate>")
		file.lockedUntil, _, _ = strings.Cut(date, "<")
		b.files[name] = file
	case retention:
		fmt.Fprintf(w, "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>",
			file.lockedUntil)
	case r.Method == http.MethodDelete && file.lockedUntil != "":
		w.WriteHeader(http.StatusForbidden)
	case r.Method == http.MethodDelete:
		delete(b.files, name)
		w.WriteHeader(http.StatusNoContent)
	default:
		http.ServeContent(w, r, "", file.stored, bytes.NewReader(file.content))
	}
}

// fixture is an om and a datanode with one container of different blocks, and their backup in a memoryBucket.
type fixture struct {
	client.Blocks
	*memoryBucket
	t     *testing.T
	cfg   Config
	store Store
	repo  *backend.Backend
	w     *Writer

	index              uint64
	blocks             map[uint64]uint64 // the index at which each block was added
	metadata           int64             // bytes in each point
	lost               uint64            // a block that the datanode lacks
	freed              bool              // all blocks were deleted after om has listed them
	restoring, lacking bool
	gateways           []*ompb.AnnounceGateway
	dataKeys           []*ompb.DataKey
	recovery           uint64
	excluded           string // see ombackup.Header
	abandoned          uint64 // a block that has other content than restoreBlock expects

	secretKey   []byte
	keysWritten uint64 // the index at which dataKeys were written
	otherError  string // that the gateway with the lease reports
	searchError error  // of each request for data keys
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, memoryBucket: &memoryBucket{files: map[string]memoryFile{}, version: "1"},
		blocks: map[uint64]uint64{}}
	f.cfg = Config{From: "http://key:secret@host/bucket", Password: "long enough", Keep: 30 * day, Transport: f}
	f.store = Store{Client: client.New(f, f, client.DefaultConfig()), OMs: []ombackup.Source{f}}
	t.Cleanup(func() { must(t, f.store.Client.Close()) })
	var err error
	f.repo, err = backend.Open(t.Context(), f.cfg.BackendOptions(f.cfg.From), true)
	must(t, err)
	f.restart()
	return f
}

// restart replaces the Writer, so that the next point is a base.
func (f *fixture) restart() {
	var err error
	f.w, err = NewWriter(f.t.Context(), f.store, f.repo, f.cfg)
	must(f.t, err)
}

func contentOf(block uint64) []byte { return bytes.Repeat([]byte{byte(block)}, madeUpBlock) }

func (f *fixture) content(block uint64) []byte {
	if block == f.abandoned {
		return contentOf(^block)
	}
	return contentOf(block)
}

func (f *fixture) Node(*commonpb.Node) client.Blocks { return f }

func (f *fixture) Read(_ context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	if req.Block.Local == f.lost {
		return nil, nil, ozerr.New(ozerr.BlockNotFound, "the block is lost")
	}
	data := append(buf[:0], f.content(req.Block.Local)...)
	sums := crc32c.Units(nil, data, checksumUnit)
	return &dnpb.ReadResponse{BlockLength: madeUpBlock, Unit: checksumUnit, Checksums: sums}, data, nil
}

func (f *fixture) Submit(_ context.Context, req *ompb.Request) (resp *ompb.Response, err error) {
	resp = new(ompb.Response)
	switch {
	case req.GetGetBackupState().GetDataKeysFrom() != nil && f.searchError != nil:
		return nil, f.searchError
	case req.GetGetBackupState() != nil:
		page := &ompb.DataKeyPage{Index: f.index}
		if req.GetGetBackupState().GetDataKeysFrom().GetWrittenAfter() < f.keysWritten {
			page.Keys = f.dataKeys
		}
		resp.Result = &ompb.Response_BackupState{BackupState: &ompb.BackupState{Cluster: "c", KeptNs: int64(time.Hour),
			Restoring: f.restoring, Lacking: f.lacking, Gateways: f.gateways, Recovery: f.recovery,
			DataKeys: page, SecretKey: f.secretKey}}
		if f.lacking {
			resp.GetBackupState().Restore = &ompb.RestoreInfo{}
		}
	case req.GetGetStatus() != nil:
		report := &ompb.JobReport{Heartbeat: uint64(time.Now().UnixNano()), Error: f.otherError}
		resp.Result = &ompb.Response_Status{Status: &ompb.ClusterStatus{
			Jobs: []*ompb.JobStatus{{Job: client.BackupJob, Report: report}}}}
	case req.GetGetGroup() != nil:
		resp.Result = &ompb.Response_Group{Group: &ompb.GroupInfo{ClusterId: "c", Applied: f.index}}
	case req.GetListContainerBlocks() != nil:
		block := &ompb.ContainerBlock{Local: req.GetListContainerBlocks().AfterLocal + 1, Freed: f.freed}
		resp.Result = &ompb.Response_ContainerBlocks{ContainerBlocks: &ompb.ContainerBlocks{
			Nodes: []*commonpb.Node{{Id: "dn"}}, Blocks: []*ompb.ContainerBlock{block}}}
	case req.GetListMissingObjects() != nil:
		resp.Result = &ompb.Response_MissingObjects{MissingObjects: &ompb.MissingObjects{
			Objects: []*ompb.MissingObject{{Block: &commonpb.BlockID{Container: 1, Local: f.lost}}}}}
	case req.GetGetBackup() != nil && f.index > 0 && req.GetGetBackup().GetHave() == f.index: // nothing has changed
		resp.Result = &ompb.Response_Backup{Backup: &ompb.BackupPart{Index: f.index}}
	case req.GetGetBackup() != nil:
		var all bytes.Buffer
		err = f.writeChanges(&all, req.GetGetBackup().Have)
		resp.Result = &ompb.Response_Backup{Backup: &ompb.BackupPart{Id: "1", Size: uint64(all.Len()), Data: all.Bytes()}}
	}
	return resp, err
}

func (f *fixture) writeChanges(to io.Writer, after uint64) error {
	h := ombackup.Header{Cluster: "c", Index: f.index, Term: 1, After: after, Time: time.Now(), WithBlocks: true,
		Recovery: f.recovery, Excluded: f.excluded}
	return ombackup.Write(to, h, func(w io.Writer) error {
		listed := ombackup.WriteBlocks(w, func(yield func(uint64, *ompb.ContainerBlock) bool) {
			for _, id := range slices.Sorted(maps.Keys(f.blocks)) {
				if crc := crc32c.Units(nil, f.content(id), checksumUnit)[0]; f.blocks[id] > after {
					yield(1, &ompb.ContainerBlock{Local: id, Length: madeUpBlock, Crc32C: crc})
				}
			}
		})
		_, err := io.CopyN(w, rand.NewChaCha8([32]byte{}), f.metadata)
		return errors.Join(listed, err)
	})
}

// round adds blocks to the store, and makes a round that accepts losses.
func (f *fixture) round(blocks ...uint64) error {
	f.index++
	for _, id := range blocks {
		f.blocks[id] = f.index
	}
	return f.w.Round(f.t.Context(), true)
}

func (f *fixture) points() []Point {
	points, err := Points(f.t.Context(), f.repo)
	must(f.t, err)
	return points
}

func (f *fixture) newest() *Loaded {
	newest, damage, err := Newest(f.t.Context(), f.repo, f.points())
	must(f.t, errors.Join(append(damage, err)...))
	return newest
}

func (f *fixture) intact() []Point {
	v, err := Verify(f.t.Context(), f.repo, f.points(), func(int) {})
	must(f.t, err)
	return v.Intact
}

// restoreBlock reads a block as a restore does, and compares its content.
func restoreBlock(d *datanode, id uint64) error {
	defer d.downloads.Wait()
	request := &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: 1, Local: id}, Length: madeUpBlock}
	_, data, err := d.read(d.ctx, request, nil)
	if err == nil && !bytes.Equal(data, contentOf(id)) {
		return fmt.Errorf("block %d has other bytes", id)
	}
	return err
}

func (f *fixture) serveNewest() *datanode {
	return newDatanode(f.t.Context(), f.repo, NewCatalog(f.newest().Packs()), f.cfg.buffers())
}

func (f *fixture) wantBlocks(blocks ...uint64) {
	f.t.Helper()
	d := f.serveNewest()
	for _, id := range blocks {
		must(f.t, restoreBlock(d, id))
	}
}

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("the error is %v, want %v", err, want)
	}
}
