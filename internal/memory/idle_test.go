package memory

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

func TestOnlyAnIdleProcessWithASurplusReleases(t *testing.T) {
	for _, c := range []struct {
		name   string
		needed int64
		now    usage
		want   bool
	}{
		{"after a load", 50 << 20, usage{occupied: 90 << 20}, true},
		{"buffers were dropped after the release", 50 << 20, usage{occupied: 30 << 20, free: 20 << 20}, true},
		{"small requests", 50 << 20, usage{occupied: 90 << 20, allocated: 60 << 20}, false},
		{"a transfer with pooled buffers", 50 << 20, usage{occupied: 90 << 20, processorTime: 6 * time.Second}, false},
		{"the garbage of heartbeats", 5 << 20, usage{occupied: 9 << 20}, false},
		{"little to gain in a large heap", 1000 << 20, usage{occupied: 1040 << 20}, false},
	} {
		watch := idleWatch{needed: c.needed}
		if got := watch.shouldRelease(c.now); got != c.want {
			t.Errorf("%s: releases: %t", c.name, got)
		}
	}
}

func TestOneReleaseGivesPooledBuffersBack(t *testing.T) {
	const size = 64 << 20
	buffer := new([size]byte)
	runtime.GC() // ends the collection that the allocation has begun
	var pool sync.Pool
	pool.Put(buffer)
	var watch idleWatch
	watch.release()
	now := currentUsage()
	if held := now.occupied + now.free; held >= size {
		t.Errorf("the heap holds %d MiB", held>>20)
	}
	if watch.shouldRelease(now) {
		t.Error("a second release follows")
	}
	runtime.KeepAlive(&pool)
}
