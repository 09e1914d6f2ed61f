package client

import (
	"time"
)

// Config tunes a Client. DefaultConfig returns the defaults.
type Config struct {
	LocalOM   bool // om is in the same process, so no request is sent twice
	OwnsOM    bool // this process has started om, and no other process can while it runs
	ChunkSize int  // bytes in one write or read call; 256 KiB to 4 MiB, whole checksum units of 256 KiB
	// LargeChunk replaces ChunkSize from an object's 9th chunk on. It is ignored if it is less than ChunkSize.
	LargeChunk     int
	LargeTransfers int           // objects that are written or read with large chunks at the same time
	StripeMemory   int64         // bytes of all stripes that are being collected or sent, half for each
	Window         int           // chunks read ahead, of a body or of an object
	WriteTimeout   time.Duration // a replica that makes no progress for this long has failed
	StragglerAfter time.Duration // a replica that is this much later than enough others has failed, too
	SpinUp         time.Duration // a write waits this long for a disk that was idle; 0: disks do not spin down
	ReadTimeout    time.Duration // as WriteTimeout, for one read
	HedgeAfter     time.Duration // a read that takes longer is also sent to the next replica, see hedgePermit
	AvoidFor       time.Duration // how long a datanode that failed is avoided
	Hiccup         time.Duration // wait before a call is retried on a datanode whose connection broke
	LeaseBatch     int           // block leases fetched at once, per kind of block
	Attempts       int           // attempts to write a chunk before the write fails
	OMTimeout      time.Duration // for requests whose ctx has no deadline
}

// DefaultConfig returns the default configuration.
func DefaultConfig() Config {
	return Config{
		ChunkSize:      1 << 20,
		LargeChunk:     4 << 20,
		StripeMemory:   256 << 20,
		Window:         2,
		WriteTimeout:   10 * time.Second,
		StragglerAfter: 1200 * time.Millisecond,
		ReadTimeout:    10 * time.Second,
		HedgeAfter:     500 * time.Millisecond,
		AvoidFor:       30 * time.Second,
		Hiccup:         100 * time.Millisecond,
		LeaseBatch:     64,
		Attempts:       4,
		OMTimeout:      15 * time.Second,
	}
}

// SetChunkSize sets the largest chunk, rounded down to whole checksum units.
func (c *Config) SetChunkSize(n int64) {
	c.LargeChunk = int(n / usualUnit * usualUnit)
	c.ChunkSize = min(c.ChunkSize, c.LargeChunk)
}
