package s3g_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// demoKey is the default of OZONE_SSE_KEYS in compose/ozones3.
const demoKey = "demo:YSBwdWJsaWMga2V5LCBmb3IgZGVtbyB1c2Ugb25seS4="

func TestSecureModeOnlyDecryptsWithTheDemoKey(t *testing.T) {
	if sse.DemoKeyLine() != demoKey {
		t.Errorf("the advice names the key %s, want %s", sse.DemoKeyLine(), demoKey)
	}
	open := &rekeyedStore{t: t, Cluster: ozonetest.Start(t, ozonetest.Set("ozone.s3g.sse.keys", demoKey))}
	aes := []string{sseName, "AES256"}
	open.must("PUT", "/bucket", "")
	open.must("PUT", "/bucket/old", "old", aes...)
	upload := open.beginUpload("/bucket/upload", aes...)
	part, _ := open.must("PUT", upload+"&partNumber=1", "part")
	const byDefault = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>" +
		"AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
	open.must("PUT", "/default", "")
	open.must("PUT", "/default?encryption", byDefault)

	secureWith := func(keys string) *town {
		cfg := s3g.DefaultConfig()
		cfg.Secure = true
		cfg.RootAccessKey = "root"
		cfg.RootSecretKey = "root-secret"
		cfg.StaticKMS = true
		var err error
		cfg.ClusterKeys, err = sse.ParseKeyring([]byte(keys))
		open.check(err)
		return &town{T: t, signers: map[string]signer{"root": {cfg.RootAccessKey, cfg.RootSecretKey}},
			url: serveStore(t, cfg, standalone.ClientOf(open.Cluster), zerolog.Nop())}
	}
	refuses := func(w *town, op, body string, header ...string) {
		t.Helper()
		status, _, answer := w.do("root", op, body, header...)
		if status != http.StatusNotImplemented || !strings.Contains(answer, "demo key") {
			t.Errorf("%s: got %d %s, want 501 because of the demo key", op, status, answer)
		}
	}

	w := secureWith(demoKey)
	refuses(w, "PUT /bucket/new", "new", aes...)
	refuses(w, "PUT /bucket/new", "new", sseName, "aws:kms")
	refuses(w, "PUT /bucket/new", "", sseName, "AES256", "x-amz-copy-source", "/bucket/old")
	refuses(w, "POST /bucket/new?uploads", "", aes...)
	refuses(w, "PUT /default/new", "new")
	refuses(w, "PUT /bucket?encryption", byDefault)
	refuses(secureWith(strings.Replace(demoKey, "demo", "k1", 1)), "PUT /bucket/new", "new", aes...)
	w.fails("root", "GET /bucket/new", "", 404, "NoSuchKey")
	w.reads("root", "/bucket/old", "old")

	w = secureWith(string(sse.NewKeyFile()) + demoKey)
	refuses(w, "PUT /bucket/new", "new", sseName, "aws:kms", sseName+"-aws-kms-key-id", "demo")
	refuses(w, "PUT /bucket/old", "more", "x-amz-write-offset-bytes", "3")
	refuses(w, "PUT "+upload+"&partNumber=2", "more")
	w.ok("root", "POST "+upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+part.Get("ETag")+
		"</ETag></Part></CompleteMultipartUpload>")
	w.reads("root", "/bucket/upload", "part")
	w.reads("root", "/bucket/old", "old")
	w.ok("root", "PUT /default/new", "new")
	w.reads("root", "/default/new", "new")
}
