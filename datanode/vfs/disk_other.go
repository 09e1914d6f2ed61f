//go:build !linux

package vfs

import (
	"os"
)

func open(name string, flag int) (*os.File, error) { return os.OpenFile(name, flag, 0o640) }

// ReadCached implements File.
func (diskFile) ReadCached([]byte, int64) (int, error) { return 0, ErrNotCached }

// SendCached implements File.
func (diskFile) SendCached(int, int64, int) (int, error) { return 0, ErrNotCached }

// Sync implements File. os.File.Sync reaches the disk on macOS too (F_FULLFSYNC).
func (d diskFile) Sync() error { return d.File.Sync() }

// Writeback implements File. It does nothing, because it is only a hint.
func (diskFile) Writeback(off, n int64) error { return nil }

// WriteOut implements File. The sync writes everything.
func (diskFile) WriteOut(off, n int64) error { return nil }

// PunchHole implements File. The space is freed when the file is rewritten.
func (d diskFile) PunchHole(off, n int64) error { return d.writeZeros(off, n) }

// Prefetch implements File. It does nothing, because it is only a hint.
func (diskFile) Prefetch(off, n int64) error { return nil }

// DropCache implements File. It does nothing, because it is only a hint.
func (diskFile) DropCache(off, n int64) error { return nil }
