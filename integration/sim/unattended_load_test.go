package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// applications are the S3 clients of an unattended store. They never repeat a request, so any refusal fails the test.
type applications struct {
	store   *smallStore
	written map[string]recipe // the objects that must exist, by path
	serial  int
	photos  int
}

// recipe stands for the content of an object, which would count as the memory of the store.
type recipe struct{ seed, size int }

func (r recipe) content() string {
	var seed [32]byte
	copy(seed[:], fmt.Sprint(r.seed))
	b := make([]byte, r.size)
	_, _ = rand.NewChaCha8(seed).Read(b)
	return string(b)
}

func newApplications(s *smallStore) *applications {
	a := &applications{store: s, written: map[string]recipe{}}
	for _, name := range []string{"photos", "cache", "queue", "tables", "dumps"} {
		a.send("PUT /"+name, "")
	}
	return a
}

func (a *applications) send(op, body string, header ...string) string {
	status, response := a.store.do(a.store.root, op, body, header...)
	if status/100 != 2 {
		a.store.violation("%s is refused: %d %q", op, status, response)
	}
	return response
}

func (a *applications) next(size int) recipe {
	a.serial++
	return recipe{a.serial, size}
}

func (a *applications) put(path string, size int) {
	a.written[path] = a.next(size)
	a.send("PUT "+path, a.written[path].content())
}

// add writes new objects, whose names sort after the older ones with the prefix.
func (a *applications) add(prefix string, count, size int) {
	for range count {
		a.put(fmt.Sprintf("%s%08d", prefix, a.serial), size)
	}
}

func (a *applications) verify(path string) {
	if a.send("GET "+path, "") != a.written[path].content() {
		a.store.violation("%s has other bytes", path)
	}
}

func (a *applications) paths(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.written)),
		func(path string) bool { return !strings.HasPrefix(path, prefix) })
}

// consume reads and deletes the objects with a prefix, except for the newest ones.
func (a *applications) consume(prefix string, keep int) {
	paths := a.paths(prefix)
	for _, path := range paths[:max(len(paths)-keep, 0)] {
		a.verify(path)
		a.send("DELETE "+path, "")
		delete(a.written, path)
	}
}

func photoPath(n int) string { return fmt.Sprint("/photos/", n) }

func (a *applications) addPhoto() {
	a.put(photoPath(a.photos), 300<<10)
	a.photos++
}

// fillCache writes to the bucket that the backup leaves out, and returns the path of the object in the middle.
func (a *applications) fillCache() string {
	for _, path := range []string{"/cache/a", "/cache/b", "/cache/c"} {
		a.put(path, 20<<10)
	}
	return "/cache/b"
}

// workShift passes messages through the queue, and adds a segment for the compactor. A message is smaller than a page,
// so only a compaction frees its space.
func (a *applications) workShift() {
	a.add("/queue/", 30, 4000)
	a.consume("/queue/", 50)
	a.add("/tables/segment", 1, 40<<10)
}

// workDaily merges the segments into a table, and abandons an upload. A receipt stays for good, so that the containers
// of the queue do not simply become empty.
func (a *applications) workDaily() {
	a.add("/tables/table", 1, 120<<10)
	a.consume("/tables/segment", 0)
	a.consume("/tables/table", 7)
	a.send("PUT "+a.beginUpload()+"&partNumber=1", a.next(100<<10).content())
	a.add("/photos/receipt", 1, 4000)
}

// rotateDumps replaces all files of the last dump, which are enough for the warning about mass changes.
func (a *applications) rotateDumps() {
	const parts, files = 3, 40
	for range parts {
		a.add("/dumps/", files, 24<<10)
		time.Sleep(3 * time.Second) // the container that the part has filled closes
	}
	a.consume("/dumps/", parts*files)
}

// abortUploads changes much metadata and leaves none. The backup of a small store then begins a new chain of restore
// points, and looks after its locks.
func (a *applications) abortUploads() {
	for range 8 {
		a.send("DELETE "+a.beginUpload("X-Amz-Meta-Job", fmt.Sprintf("%x", a.next(900).content())), "")
	}
}

// beginUpload returns the path and the query of a new upload.
func (a *applications) beginUpload(header ...string) string {
	const path = "/tables/export"
	return path + "?uploadId=" + uploadID.FindStringSubmatch(a.send("POST "+path+"?uploads", "", header...))[1]
}
