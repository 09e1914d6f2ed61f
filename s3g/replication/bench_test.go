package replication_test

import (
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

var (
	putRate = flag.Int("replication.rate", 500, "PUTs a second in BenchmarkReplication")
	putTime = flag.Duration("replication.time", 10*time.Second, "how long each of its phases lasts")
)

// BenchmarkReplication runs "ozone server" and MinIO as the source, each as a process, with a target that is 50 ms
// away. Clients write objects of 4 KiB at a fixed rate: without a rule, with one, and while the target is gone. It
// needs Linux and MinIO's mc:
//
//	go test ./s3g/replication -run '^$' -bench Replication -benchtime 1x
func BenchmarkReplication(b *testing.B) {
	mc := minioProgram(b, "mc")
	b.Run("ozone", func(b *testing.B) {
		program := cmp.Or(os.Getenv("OZONE_PROGRAM"), filepath.Join(b.TempDir(), "ozone"))
		if _, err := os.Stat(program); err != nil {
			check(b, exec.CommandContext(b.Context(), "go", "build", "-o", program, "../../cmd/ozone").Run())
		}
		measure(b, mc, serverProcess(b, program).create(true), true)
	})
	b.Run("minio", func(b *testing.B) { measure(b, mc, realMinIO(b).create(true), false) }) // it needs minutes to catch up
}

func measure(b *testing.B, mc string, from *site, outage bool) {
	l, n := linkTo(ozone(b).create(true)), int(putTime.Seconds())**putRate
	arrivals := map[string]time.Time{}
	l.set(func() {
		l.delay, l.arrived = 50*time.Millisecond, func(r *http.Request) {
			if r.Method == http.MethodPut {
				l.set(func() { arrivals[path.Base(r.URL.Path)] = time.Now() })
			}
		}
	})
	arrived := func(n int) {
		testenv.Eventually(b, "all objects have arrived", func() (all bool) { l.set(func() { all = len(arrivals) >= n }); return all })
	}
	from.load("warm", *putRate)
	start := from.processorTime()
	_, usual := from.load("alone", n)
	alone := from.processorTime() - start

	keyed := func(url string) string { return strings.Replace(url, "//", "//"+rootKey+":"+rootSecret+"@", 1) }
	config := b.TempDir()
	check(b, exec.CommandContext(b.Context(), mc, "-C", config, "alias", "set", "from", from.url, rootKey, rootSecret).Run())
	check(b, exec.CommandContext(b.Context(), mc, "-C", config, "replicate", "add", "from/"+bucket, "--replicate", "delete",
		"--remote-bucket", keyed(l.url)+"/"+bucket).Run())
	from.put("first", "")
	arrived(1)
	l.set(func() { l.requests = 0 })
	start, began := from.processorTime(), time.Now()
	written, _ := from.load("sent", n)
	b.ReportMetric(float64(n)/time.Since(began).Seconds(), "PUTs/s")
	arrived(1 + n)
	b.ReportMetric((from.processorTime()-start-alone).Seconds()*1000/float64(n), "added-cpu-ms/object")
	var lags []time.Duration
	l.set(func() {
		b.ReportMetric(float64(l.requests)/float64(n), "requests/object")
		for key, at := range written {
			lags = append(lags, arrivals[key].Sub(at))
		}
		l.down = outage
	})
	slices.Sort(lags)
	b.ReportMetric(lags[n/2].Seconds(), "median-lag-s")
	b.ReportMetric(lags[n*99/100].Seconds(), "p99-lag-s")
	if !outage {
		return
	}
	start = from.processorTime()
	_, slower := from.load("gone", n)
	b.ReportMetric((from.processorTime()-start-alone).Seconds()*1000/float64(n), "added-cpu-ms-target-gone")
	b.ReportMetric(usual.Seconds()*1000, "PUT-ms-alone")
	b.ReportMetric(slower.Seconds()*1000, "PUT-ms-target-gone")
	l.set(func() { l.down = false })
	arrived(2 + n)
	began = time.Now()
	arrived(1 + 2*n)
	b.ReportMetric(float64(n)/time.Since(began).Seconds(), "catch-up/s")
}

// load writes n objects at the rate of the benchmark. It returns when each was acknowledged, and the median duration.
func (s *site) load(prefix string, n int) (map[string]time.Time, time.Duration) {
	var mu sync.Mutex
	var clients sync.WaitGroup
	var durations []time.Duration
	written, slots, began := map[string]time.Time{}, make(chan struct{}, 64), time.Now()
	for i := range n {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(*putRate))))
		slots <- struct{}{}
		clients.Go(func() {
			key, start := fmt.Sprint(prefix, i), time.Now()
			_, err := s.s3.Client.PutObject(s.ctx, bucket, key, strings.NewReader(strings.Repeat("x", 4096)), 4096,
				minio.PutObjectOptions{DisableContentSha256: true})
			<-slots
			if err != nil {
				s.t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			written[key], durations = time.Now(), append(durations, time.Since(start))
		})
	}
	clients.Wait()
	slices.Sort(durations)
	return written, durations[n/2]
}

// processorTime returns what the process of the server has used so far.
func (s *site) processorTime() (sum time.Duration) {
	fields := strings.Fields(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.pid)))(s.t)))
	for _, ticks := range fields[13:15] { // in user and in kernel mode
		sum += time.Duration(must(strconv.Atoi(ticks))(s.t)) * 10 * time.Millisecond
	}
	return sum
}
