package client

import (
	"time"

	"github.com/mini-ozone/mini-ozone/internal/memory"
)

// Config tunes a Client. DefaultConfig returns the defaults.
type Config struct {
	LocalOM    bool          // om is in the same process, so no request is sent twice
	OwnsOM     bool          // this process has started om, and no other process can while it runs
	Memory     memory.Budget // of the gateway; the client uses the parts for content
	ChunkSize  int           // bytes in one write or read call; at most 1 MiB, and whole checksum units
	Window     int           // chunks that are read ahead, of a body or of an object, while memory is spare
	Silence    time.Duration // a datanode that makes no progress for this long has failed, see call.go
	SpinUp     time.Duration // replaces Silence for a disk that was idle; 0: disks do not spin down
	HedgeAfter time.Duration // the shortest silence after which a read is also sent to another datanode
	AvoidFor   time.Duration // how long a datanode that failed is avoided
	RetryPause time.Duration // wait before a call is retried on a datanode whose connection broke
	LeaseBatch int           // block leases fetched at once, per kind of block
	Attempts   int           // attempts to write a chunk before the write fails
	OMTimeout  time.Duration // for requests whose ctx has no deadline
	// OMProgress returns when a slow disk for which om was waiting last made progress. OMTimeout counts from then. It
	// defaults to the method SlowProgress of the Submitter, if there is one.
	OMProgress func() time.Time
}

// DefaultConfig returns the default configuration.
func DefaultConfig() Config {
	return Config{
		ChunkSize:  1 << 20,
		Memory:     memory.Ample,
		Window:     2,
		Silence:    10 * time.Second,
		HedgeAfter: 500 * time.Millisecond,
		AvoidFor:   30 * time.Second,
		RetryPause: 100 * time.Millisecond,
		LeaseBatch: 64,
		Attempts:   4,
		OMTimeout:  15 * time.Second,
	}
}
