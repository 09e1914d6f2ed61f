package s3g

import (
	"net/url"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

func TestListingsWithMetadataAreChargedMore(t *testing.T) {
	g := &gateway{admission: frontend.NewAdmission(frontend.Config{Memory: 1 << 30})}
	plain := g.objectListMemory(&request.Request{Query: url.Values{"list-type": {"2"}}})
	const metadataOfAPage = 1000 * (2 << 10)
	for _, query := range []url.Values{{"metadata": {"true"}}, {"list-type": {"ext-v1"}}} {
		if got := g.objectListMemory(&request.Request{Query: query}); got < plain+metadataOfAPage {
			t.Errorf("%v: got %d bytes, want at least %d", query, got, plain+metadataOfAPage)
		}
	}
}
