package client

import (
	"context"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Attempt calls a datanode with a deadline of limit. If the datanode answers ozerr.InProgress,
// because its disk is slow but works, Attempt repeats the call with a new deadline. So limit
// bounds the time without progress, not the whole call. The request must carry
// ProgressMs(limit). waiting, if not nil, is called before each repetition.
func Attempt(ctx context.Context, limit time.Duration, waiting func(), call func(context.Context) error) error {
	for {
		limited, cancel := context.WithTimeout(ctx, limit)
		err := call(limited)
		cancel()
		if !errors.Is(err, ozerr.InProgress) || ctx.Err() != nil {
			return err
		}
		if waiting != nil {
			waiting()
		}
	}
}

// ProgressMs returns the progress_ms of a request that is sent with a deadline of limit. It
// leaves time for the response to arrive.
func ProgressMs(limit time.Duration) uint32 {
	return uint32(max(limit*9/10/time.Millisecond, 1))
}
