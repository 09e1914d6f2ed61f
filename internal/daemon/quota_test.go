package daemon

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

func TestQuotaIsExplainedOnce(t *testing.T) {
	got := ExplainQuota(ExplainQuota(fmt.Errorf("write the pid file: %v", syscall.EDQUOT)))
	if n := strings.Count(got.Error(), "mini.disk.capacity"); n != 1 {
		t.Errorf("got %q, want the setting named once", got)
	}
}
