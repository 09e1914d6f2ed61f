package s3g_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// failingOM fails the call that takes left to zero.
type failingOM struct {
	client.Submitter
	left atomic.Int64
}

func (o *failingOM) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if o.left.Add(-1) == 0 {
		return nil, ozerr.New(ozerr.Unavailable, "this call fails")
	}
	return o.Submitter.Submit(ctx, req)
}

// stepsOfAnObject changes /bucket/k in every way, and reads the result of each change. upload is the query of an upload.
func stepsOfAnObject(upload string) []step {
	const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
	const deletion = "<Delete><Object><Key>k</Key></Object></Delete>"
	complete := completeDoc("900150983cd24fb0d6963f7d28e17f72") // of "abc"
	source, onlyNew := []string{"X-Amz-Copy-Source", "bucket/k"}, []string{"If-None-Match", "*"}
	has := func(path, text string) step { return step{do: "GET /bucket" + path, status: 200, has: []string{text}} }
	return []step{
		{do: "PUT /bucket/k", body: "ab", status: 200}, has("/k", "ab"),
		{do: "PUT /bucket/k", header: []string{"X-Amz-Write-Offset-Bytes", "2"}, body: "c", status: 200}, has("/k", "abc"),
		{do: "PUT /bucket/k?tagging", body: tags, status: 200}, has("/k?tagging", "<Key>a<"),
		{do: "PUT /bucket/copy", header: source, status: 200}, has("/copy", "abc"), has("/copy?tagging", "<Key>a<"),
		{do: "PUT /bucket/copy", header: slices.Concat(source, onlyNew), status: 412},
		{do: "PUT /bucket/copy", header: slices.Concat(source, onlyNew, customer("a", "")), status: 412},
		{do: "PUT /bucket/moved?renameObject", header: []string{"X-Amz-Rename-Source", "/bucket/copy"}, status: 200},
		has("/moved", "abc"), has("", "<Key>moved<"), has("?list-type=2", "<Key>moved<"), has("?versions", "<Key>moved<"),
		{do: "PUT /bucket/bucket/k", body: "nested", status: 200},
		{do: "PUT /bucket/moved?renameObject", header: []string{"X-Amz-Rename-Source", "bucket/k"}, status: 200},
		has("/moved", "nested"),
		{do: "PUT /bucket/k" + upload + "&partNumber=1", header: source, status: 200},
		{do: "PUT /bucket/k" + upload + "&partNumber=2", body: "d", status: 200},
		has("/k"+upload, "<PartNumber>2<"), has("?uploads", "<Key>k<"),
		{do: "POST /bucket/k" + upload, header: onlyNew, body: complete, status: 412},
		{do: "POST /bucket?delete", header: []string{"Content-MD5", digestOf(deletion)}, body: deletion, status: 200},
		{do: "HEAD /bucket/k", status: 404},
		{do: "POST /bucket/k" + upload, body: complete, status: 200}, has("/k", "abc"),
		{do: "DELETE /bucket", status: 409},
		{do: "DELETE /bucket/k", status: 204}, {do: "GET /bucket/k", status: 404},
	}
}

// TestAFailedCallIsNeverAWrongAnswer repeats each request while its first call to om fails, then its second, and so
// on. The first answer other than 503 must be the right one.
func TestAFailedCallIsNeverAWrongAnswer(t *testing.T) {
	oms, err := omclient.New([]string{ozonetest.Start(t).OMAddress()}, omclient.Options{})
	if err != nil {
		t.Fatal(err)
	}
	om, nodes, cfg := &failingOM{Submitter: oms}, dnclient.NewPool(dnclient.Options{}), s3g.DefaultConfig()
	c := client.New(om, nodes, client.DefaultConfig())
	t.Cleanup(func() { _ = errors.Join(c.Close(), nodes.Close(), oms.Close()) })
	cfg.CustomerKeysOverHTTP = true
	url := serveStore(t, cfg, c, zerolog.Nop())
	expect(t, "PUT", url+"/bucket", "", 200, "")
	for i, s := range stepsOfAnObject("?uploadId=" + createUpload(t, url+"/bucket/k")) {
		method, path, _ := strings.Cut(s.do, " ")
		for n := int64(1); ; n++ {
			om.left.Store(n)
			if status, h, got := ask(t, method, url+path, s.body, s.header...); status != 503 || n == 50 {
				s.check(t, i, s.do, strings.NewReplacer(), status, h, got)
				break
			}
		}
	}
}
