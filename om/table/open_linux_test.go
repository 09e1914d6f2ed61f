package table

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// BenchmarkOpen opens a database of a million rows that is not in the page cache, and reads one of them.
func BenchmarkOpen(b *testing.B) {
	dir := filepath.Join(b.TempDir(), "db")
	if _, _, err := Import(dir, bytes.NewReader(exported(b, 1_000_000)), Options{}); err != nil {
		b.Fatal(err)
	}
	for name, o := range map[string]Options{"verified": {}, "unverified": {VerifyLaterAbove: 1}} {
		b.Run(name, func(b *testing.B) {
			var read int64
			for b.Loop() {
				dropFromCache(b, dir)
				read -= bytesFromDisk(b)
				db, err := Open(dir, o)
				if err != nil {
					b.Fatal(err)
				}
				if value(db, fmt.Sprintf("%050d", 777)) == "" {
					b.Fatal("row 777 is empty, want a value")
				}
				read += bytesFromDisk(b)
				closed(b, db)
			}
			b.ReportMetric(float64(read>>20)/float64(b.N), "MiB-read/op")
		})
	}
}

func dropFromCache(b *testing.B, dir string) {
	names, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			b.Fatal(err)
		}
		if err := errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()); err != nil {
			b.Fatal(err)
		}
	}
}

func bytesFromDisk(b *testing.B) int64 {
	var usage unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return usage.Inblock * 512
}
