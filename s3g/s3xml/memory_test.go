package s3xml_test

import (
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// peakMemory returns by how many bytes the live heap has grown at most while f ran, with the result of f.
func peakMemory(f func() any) int {
	defer debug.SetGCPercent(debug.SetGCPercent(10))
	live := func() int {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return int(sample[0].Value.Uint64())
	}
	runtime.GC()
	runtime.GC() // empties the pools
	before, peak := live(), 0
	var done atomic.Bool
	var watching sync.WaitGroup
	watching.Go(func() {
		for ; !done.Load(); runtime.Gosched() {
			peak = max(peak, live())
		}
	})
	result := f()
	runtime.GC()
	done.Store(true)
	watching.Wait()
	runtime.KeepAlive(result)
	return max(peak, live()) - before
}

// withExactCollections runs the test in a process whose garbage collector stops the world, and reports whether this is
// that process. A concurrent collection counts all that is allocated meanwhile as live, the more the longer it takes.
func withExactCollections(t *testing.T) bool {
	const setting = "gcstoptheworld=1"
	if os.Getenv("GODEBUG") == setting {
		return true
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	child.Env = append(os.Environ(), "GODEBUG="+setting)
	out, err := child.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Error(err)
	}
	return false
}

func TestMemoryIsInProportionToTheDocument(t *testing.T) {
	if !withExactCollections(t) {
		return
	}
	const size = 1 << 20
	fill := func(begin, repeated, end string) string {
		return begin + strings.Repeat(repeated, size/len(repeated)) + end
	}
	const begin, end = "<CompleteMultipartUpload>", "</CompleteMultipartUpload>"
	for name, test := range map[string]struct {
		body  string
		into  any
		valid bool
	}{
		"attributes":      {fill("<Delete ", `a=""`, "/>"), new(s3xml.Delete), false},
		"hidden end":      {fill(`<Delete> <Object b='">' `, `a=""`, "><Key>k</Key></Object></Delete>"), new(s3xml.Delete), false},
		"namespaces":      {fill("<Delete ", `xmlns:a="b" `, "/>"), new(s3xml.Delete), false},
		"text in pieces":  {fill("<Delete><Object><Key>", `""""<!---->`, "</Key></Object></Delete>"), new(s3xml.Delete), false},
		"long name":       {fill("<", "a", "/>"), new(s3xml.Delete), false},
		"empty rules":     {fill("<LifecycleConfiguration>", "<Rule/>", "</LifecycleConfiguration>"), new(s3xml.LifecycleConfiguration), false},
		"empty parts":     {fill(begin, "<Part/>", end), new(s3xml.CompleteMultipartUpload), false},
		"shortest parts":  {fill(begin, "<Part><PartNumber>1</PartNumber><ETag>a</ETag></Part>", end), new(s3xml.CompleteMultipartUpload), true},
		"quotes in a key": {"<Delete><Object><Key>" + strings.Repeat(`a=""`, 256) + "</Key></Object></Delete>", new(s3xml.Delete), true},
	} {
		body := []byte(test.body)
		var err error
		used := peakMemory(func() any {
			err = s3xml.Unmarshal(body, test.into)
			return test.into
		})
		t.Logf("%s: %d bytes for a document of %d", name, used, len(body))
		if (err == nil) != test.valid {
			t.Errorf("%s: error = %.200v, want valid: %t", name, err, test.valid)
		} else if used > 16*size {
			t.Errorf("%s: bytes of memory = %v, want at most %v", name, used, 16*size)
		}
	}
}
