package exhaustion

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// A flood repeats one request. These requests differ, so that what they leave in caches adds up.
func TestPoliciesOfManyBuckets(t *testing.T) {
	testenv.Long(t)
	s := startStore(t, "", nil)
	memory := &gauge{}
	defer ticks.Go(t.Context(), func(ctx context.Context) { memory.watch(ctx, s.Server, func() {}) })()
	const policy = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::%s",` +
		`"Condition":{"StringLike":{"aws:UserAgent":[%s"*"]}}}}`
	for i := range 800 {
		name := fmt.Sprint("bucket", i)
		dense := fmt.Sprintf(policy, name, strings.Repeat(`"?",`, 4900))
		s.must(put("/"+name, ""), put("/"+name+"?policy", dense), get("/"+name))
	}
	if peak := memory.peak.Load(); peak > memoryLimit {
		t.Errorf("the server took %d MiB, want at most %d", peak>>20, memoryLimit>>20)
	}
}
