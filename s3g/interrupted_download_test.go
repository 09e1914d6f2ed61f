package s3g_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// interrupting fails each read after its first byte.
type interrupting struct{ *store }

func (s interrupting) ReadObject(ctx context.Context, o client.Object, off, n int64) client.Reader {
	return interruptedReader{s.store.ReadObject(ctx, o, off, n)}
}

type interruptedReader struct{ client.Reader }

func (r interruptedReader) WriteTo(w io.Writer) (int64, error) {
	n, _ := io.CopyN(w, r.Reader, 1)
	return n, errors.New("the datanodes have gone")
}

func TestInterruptedDownloadIsAWarning(t *testing.T) {
	var log syncBuffer
	url := serveStore(t, s3g.DefaultConfig(), interrupting{newStore(t)}, zerolog.New(&log).Level(zerolog.WarnLevel))
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "PUT", url+"/bucket/k", "content")
	resp, err := http.Get(url + "/bucket/k")
	if err == nil {
		defer resp.Body.Close()
		_, err = io.ReadAll(resp.Body)
	}
	if err == nil {
		t.Error("the client got no error, want one")
	} else if !strings.Contains(log.String(), "the datanodes have gone") {
		t.Errorf("log = %q, want it to contain %q", log.String(), "the datanodes have gone")
	}
}
