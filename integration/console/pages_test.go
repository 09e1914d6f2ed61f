package console

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestServerPages opens the pages of om, a datanode and a gateway, and the page of om again after
// a datanode has stopped.
func TestServerPages(t *testing.T) {
	testenv.Long(t)
	b := newTab(t, startBrowser(t))
	c := harness.Start(t, harness.Options{Kind: harness.Separate,
		Conf: map[string]string{"ozone.scm.stale.node.interval": "2s"}})
	s3 := s3raw.New(c.Endpoint)
	s3.MustPut(t, "/photos", nil)
	for i := range 20 {
		s3.MustPut(t, fmt.Sprintf("/photos/%02d", i), make([]byte, 1<<20))
	}
	b.open("http://" + c.OM.HTTP)
	b.sees("of 3 healthy")
	b.sees("Newest containers")
	b.shot("om")
	b.open("http://" + c.Datanodes[0].HTTP)
	b.sees("Healthy")
	b.shot("datanode")
	b.open("http://" + c.S3G.HTTP)
	b.shot("gateway")
	b.open(see(t, b.ctx, chromedp.Evaluate[string](`document.querySelector('a.primary').href`)))
	b.sees("photos")

	c.Datanodes[1].Kill()
	for problem := false; !problem; { // at most as long as the browser may run
		b.open("http://" + c.OM.HTTP)
		problem = see(t, b.ctx, chromedp.Evaluate[bool](`document.body.innerText.includes('1 datanode down')`))
	}
	b.shot("om-problem")
}
