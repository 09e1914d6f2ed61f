package s3g_test

import (
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func TestArchivesAreForSignedUsers(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	w.ok("alice", "PUT /site", "")
	w.ok("alice", "PUT /site/manual", "x", "X-Amz-Acl", "public-read")
	w.ok("", "GET /site/manual", "")
	w.denied("", "POST /site?ozone-zip", "key=manual")
	w.ok("bob", "POST /site?ozone-zip", "key=manual")
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// The oracle is Go's heap, so this test must not run in parallel with others.
func TestPausedArchivesAreChargedForTheirMemory(t *testing.T) {
	testenv.Medium(t)
	cfg := s3g.DefaultConfig()
	cfg.Secure = true
	cfg.RootAccessKey = "root"
	cfg.RootSecretKey = "root/secret+"
	store := standalone.ClientOf(ozonetest.Start(t, ozonetest.Secure(), publicACLs))
	url, charged := s3g.ServeWithCharges(t, cfg, store, zerolog.Nop())
	root := signer{cfg.RootAccessKey, cfg.RootSecretKey}
	w := &town{T: t, url: url, signers: map[string]signer{"root": root}}
	key := strings.Repeat("k", 500)
	w.ok("root", "PUT /site", "")
	w.ok("root", "PUT /site/"+key, strings.Repeat("x", 32<<10))
	form := strings.Repeat("key="+key+"&", 2000) // the archive is larger than the buffers of a connection

	const downloads = 4
	before := liveHeap()
	for range downloads {
		resp, err := http.DefaultClient.Do(root.request(w, "POST", url+"/site?ozone-zip", form, nil))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("got the status %d, want 200", resp.StatusCode)
		}
	}
	if held := liveHeap() - before; held > charged() {
		t.Errorf("%d paused archives hold %d bytes, but are charged only %d", downloads, held, charged())
	}
	w.ok("root", "GET /site", "") // the same user's listing does not wait behind them
}

func TestArchiveOfAMissingKeyIsAnsweredLikeAGet(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	w.ok("alice", "PUT /site", "")
	w.ok("alice", "PUT /site?policy", `{"Statement":{"Effect":"Allow","Principal":{"AWS":"bob"},`+
		`"Action":"s3:ListBucket","Resource":"arn:aws:s3:::site","Condition":{"StringLike":{"s3:prefix":"bob/*"}}}}`)
	w.denied("bob", "POST /site?ozone-zip", "key=alice/missing")
	w.fails("bob", "POST /site?ozone-zip", "key=bob/missing", http.StatusNotFound, "NoSuchKey")
}
