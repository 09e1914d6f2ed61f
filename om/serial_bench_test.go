package om

import (
	"cmp"
	"crypto/md5"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/pprof"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

var (
	serialKeys     = flag.Int("serial.keys", 300_000, "new keys in BenchmarkSerialTime; it overwrites a fifth of them")
	serialProfiles = flag.String("serial.profiles", "", "folder in which BenchmarkSerialTime leaves its profiles")
)

// BenchmarkSerialTime reports the processor time of a commit that more cores cannot share. A single om has one entry
// in flight, so writing the log and applying it take turns, and their times add up. The rows are written into badger
// meanwhile, which counts only if it takes longer. The wait for the log's sync is left out. Run it with -benchtime 1x.
func BenchmarkSerialTime(b *testing.B) {
	g := &benchGateway{benchOM: newBenchOM(b, 24*time.Hour), running: map[uint64]bool{}, low: 1}
	b.Run("new", func(b *testing.B) { g.profile(b, "new", *serialKeys) })
	b.Run("overwrite", func(b *testing.B) { g.profile(b, "overwrite", *serialKeys/5) })
}

// benchGateway numbers and acknowledges its requests, like a gateway of a cluster.
type benchGateway struct {
	*benchOM
	mu        sync.Mutex
	running   map[uint64]bool
	last, low uint64
}

// commit writes a key of 44 bytes. Consecutive numbers give keys that are far apart.
func (g *benchGateway) commit(i int) {
	sum := md5.Sum([]byte(strconv.Itoa(i)))
	block := &commonpb.Block{Id: &commonpb.BlockID{Container: g.container, Local: g.blocks.Add(1)}, BlockLength: 4096, Length: 4096}
	req := ompb.New(&ompb.CommitKey{
		Ref: g.ref, Key: fmt.Sprintf("data/%02x/%x.jpg", sum[0], sum), Size: 4096, Etag: fmt.Sprintf("%x", sum),
		Meta: &ompb.KeyMeta{Headers: map[string]string{"Content-Type": "image/jpeg"}}, Blocks: []*commonpb.Block{block}})
	g.mu.Lock()
	g.last++
	g.running[g.last] = true
	for !g.running[g.low] {
		g.low++
	}
	req.User, req.ClientId, req.Sequence, req.AckedBelow = "u", "0123456789abcdef0123456789abcdef", g.last, g.low
	g.mu.Unlock()
	g.ask(req)
	g.mu.Lock()
	delete(g.running, req.Sequence)
	g.mu.Unlock()
}

// profile commits the first n keys, and reports the time for each.
func (g *benchGateway) profile(b *testing.B, name string, n int) {
	file, err := os.Create(filepath.Join(cmp.Or(*serialProfiles, b.TempDir()), name+".pprof"))
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	if err := pprof.StartCPUProfile(file); err != nil {
		b.Skip(err)
	}
	began := cpuTime(b)
	concurrently(n, g.commit)
	b.ReportMetric(float64((cpuTime(b)-began).Microseconds())/float64(n), "cpu-us/key")
	pprof.StopCPUProfile()
	b.StopTimer()
	top, err := exec.Command("go", "tool", "pprof", "-top", "-nodefraction=0", "-unit=us", file.Name()).CombinedOutput()
	if err != nil {
		b.Fatalf("go tool pprof: %v: %s", err, top)
	}
	within := func(function string) float64 {
		line := regexp.MustCompile(`(?m)(\d+)us +\S+ +\S+\.` + function + `$`).FindSubmatch(top)
		if line == nil {
			b.Fatalf("the profile has no function %s", function)
		}
		us, _ := strconv.ParseFloat(string(line[1]), 64) // it has only digits
		return us / float64(n)
	}
	log := within(`\(\*proposer\)\.work`) + within("leaderLoop") // one builds an entry, and the other stores it
	apply := within("runFSM")
	writer := within("storeRows") + within("writeRequests")
	b.ReportMetric(log, "log-us/key")
	b.ReportMetric(apply, "apply-us/key")
	b.ReportMetric(writer, "writer-us/key")
	b.ReportMetric(max(log+apply, writer), "serial-us/key")
}
