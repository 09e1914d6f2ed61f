package passwordkey

import (
	"bytes"
	"runtime"
	"sync"
	"testing"

	"golang.org/x/crypto/argon2"
)

func TestDerivationsDoNotStackUp(t *testing.T) {
	var all sync.WaitGroup
	var keys [6][]byte
	for i := range keys {
		all.Go(func() { keys[i] = Derive("password", []byte("salt"), 1) })
	}
	all.Wait()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	// HeapSys is address space, which a small object in the freed range can double.
	if held := m.HeapSys - m.HeapReleased; held > 32<<20 {
		t.Errorf("the heap still holds %d MiB, want at most 32", held>>20)
	}
	if m.HeapSys > 256<<20 {
		t.Errorf("the heap has grown to %d MiB, want at most 256", m.HeapSys>>20)
	}
	if want := argon2.IDKey([]byte("password"), []byte("salt"), 1, 65536, 4, 32); !bytes.Equal(keys[0], want) {
		t.Errorf("got %x, want %x", keys[0], want)
	}
}
