package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const undoBucket = "undo"

// undoClient has change sets and undoes them. In each round it writes two new keys, deletes one and overwrites the other,
// and then undoes both. It gives up a round if the outcome of a write is unknown, because that write may come later.
type undoClient struct {
	t        *testing.T
	rng      *rand.Rand
	http     *http.Client
	restored []string // paths whose content must be the path itself
}

func newUndoClient(t *testing.T, seed uint64, network rpc.Network) *undoClient {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return network.Dial(ctx, address)
	}}
	t.Cleanup(transport.CloseIdleConnections)
	return &undoClient{t: t, rng: rand.New(rand.NewPCG(seed, 1<<40)),
		http: &http.Client{Transport: transport, Timeout: 90 * time.Second}}
}

func (u *undoClient) run(ctx context.Context) {
	for round := 0; ticks.Sleep(ctx, time.Second); round++ {
		prefix := fmt.Sprintf("%d/", round)
		deleted, overwritten := "/"+undoBucket+"/"+prefix+"deleted", "/"+undoBucket+"/"+prefix+"overwritten"
		if !u.ok("PUT", deleted, deleted) || !u.ok("PUT", overwritten, overwritten) {
			continue
		}
		time.Sleep(2 * time.Second) // points in time are whole seconds
		pointInTime := time.Now().UTC().Format(time.RFC3339)
		time.Sleep(2 * time.Second)
		if !u.ok("DELETE", deleted, "") || !u.ok("PUT", overwritten, "by accident") {
			continue
		}
		time.Sleep(time.Duration(u.rng.Int64N(int64(10 * time.Second))))
		status, body := u.do("POST", "/"+undoBucket+"?ozone-undo="+pointInTime+"&prefix="+prefix, "")
		switch {
		case status == http.StatusOK && !strings.Contains(body, `"Error"`):
			u.restored = append(u.restored, deleted, overwritten)
			u.check(deleted)
			u.check(overwritten)
		case status/100 == 4:
			u.t.Errorf("the undo of %s to %s was refused: %s", prefix, pointInTime, body)
		}
	}
}

// check reads a restored key. It returns false if there was no response.
func (u *undoClient) check(path string) bool {
	status, body := u.do("GET", path, "")
	if status == 0 || status == http.StatusServiceUnavailable {
		return false
	}
	if status != http.StatusOK {
		u.t.Errorf("after its undo, GET %s is %d %q, want 200", path, status, body)
	} else if body != path {
		u.t.Errorf("after its undo, GET %s returns %q, want %q", path, body, path)
	}
	return true
}

// audit reads all restored keys again, and returns the number of undos.
func (u *undoClient) audit(ctx context.Context) int {
	for _, path := range u.restored {
		if err := ctx.Err(); err != nil {
			u.t.Errorf("the audit ended before %s was read: %v", path, err)
		} else if !u.check(path) {
			u.t.Errorf("%s cannot be read", path)
		}
	}
	return len(u.restored) / 2
}

func (u *undoClient) ok(method, path, body string) bool {
	status, _ := u.do(method, path, body)
	return status/100 == 2
}

// do sends a request to any gateway.
func (u *undoClient) do(method, path, body string) (status int, response string) {
	return u.send(gateways[u.rng.IntN(len(gateways))], method, path, body)
}

// send sends a request to a gateway. The status is 0 if there was no complete response. It is safe for concurrent use.
func (u *undoClient) send(gateway, method, path, body string) (status int, response string) {
	s3 := s3raw.Client{Endpoint: "http://" + gateway + ":9878", HTTP: u.http}
	r := s3.Do(context.Background(), method, path, []byte(body))
	if r.Err != nil {
		return 0, ""
	}
	return r.Status, string(r.Body)
}
