package daemon

import (
	"fmt"
	"strings"
	"syscall"

	"github.com/mini-ozone/mini-ozone/internal/system/errno"
)

// ExplainQuota adds the remedy, once, to an error about a used-up quota.
func ExplainQuota(err error) error {
	const remedy = "raise the quota, and set mini.disk.capacity a little below it"
	if !errno.In(err, syscall.EDQUOT) || strings.Contains(err.Error(), remedy) {
		return err
	}
	return fmt.Errorf("the disk quota is used up: %s: %w", remedy, err)
}
