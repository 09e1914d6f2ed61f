package daemon

import (
	"fmt"
	"strings"
	"syscall"
)

// ExplainQuota adds the remedy, once, to an error about a used-up quota. It searches the message, because badger and
// raft-wal do not wrap errors.
func ExplainQuota(err error) error {
	const remedy = "raise the quota, and set mini.disk.capacity a little below it"
	isQuota := err != nil && strings.Contains(err.Error(), syscall.EDQUOT.Error())
	if !isQuota || strings.Contains(err.Error(), remedy) {
		return err
	}
	return fmt.Errorf("the disk quota is used up: %s: %w", remedy, err)
}
