package exhaustion

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// A stall is the point at which a client stops.
type stall string

const (
	inHead  stall = "head"
	inBody  stall = "body"
	reading stall = "reading"
)

// A kind is an attack whose clients all stall at the same point.
type kind struct {
	attack string
	stall  stall
}

const formType = "application/x-www-form-urlencoded"

// strangerAttacks returns requests without a key. Most of them reach no operation.
func strangerAttacks() map[string]attack {
	form := func(path, body string) call { return post(path, body).with("Content-Type", formType).anonymous() }
	quotes := strings.Repeat("'", 7000)
	wrongSignature := "AWS4-HMAC-SHA256 Credential=" + harness.RootUser + "/" + time.Now().UTC().Format("20060102") +
		"/us-east-1/s3/aws4_request,SignedHeaders=host;x-amz-date,Signature=" + strings.Repeat("0", 64)
	return map[string]attack{
		"long form":       always(form("/", fill(maxForm))),
		"short form":      always(form("/?"+series(199, "#"+fill(150), "&"), "Action="+quotes+quotes)),
		"many parameters": always(form("/?"+series(3990, "#", "&"), series(3000, "#", "&"))),
		"page":            always(get("/_console/problems").anonymous()),
		"ranges":          always(get("/_console/style.css").with("Range", "bytes="+series(7000, "0-0", ",")).anonymous()),
		"health":          always(call{method: "GET", path: "/healthz", body: "xx"}.anonymous()),
		"redirect": always(get("/other?browser&prefix="+strings.Repeat(quotes, 4)).
			with("Accept", "text/html", "User-Agent", "Mozilla/5").anonymous()),
		"error": always(get("/other/"+quotes[:1000]+"?"+strings.Repeat(quotes, 4)).with("Authorization", wrongSignature,
			"X-Amz-Date", time.Now().UTC().Format("20060102T150405Z"), s3raw.PayloadHash, "UNSIGNED-PAYLOAD").anonymous()),
		"small download": func(s *server) call {
			path := s.publicBucket() + "/k"
			s.must(put(path, fill(64<<10)))
			return get(path).anonymous()
		},
	}
}

// TestPairs floods a store with two kinds of requests at once. Known pairs come first, and then random ones.
func TestPairs(t *testing.T) {
	testenv.Long(t)
	startStore(t, "", nil).floodWithPairs()
}

// The kernel also counts the buffers of sockets, and the program's code.
func TestPairsInCgroup(t *testing.T) {
	testenv.Long(t)
	group, err := meter.LimitMemory(memoryLimit)
	t.Cleanup(group.Remove)
	if err != nil {
		t.Skipf("this user cannot limit memory: %v", err)
	}
	s := startStore(t, "", nil)
	s.Kill()
	s.Server.Wrapper = group.Prefix()
	s.check(s.Start(t.Context()))
	s.floodWithPairs()
	if kills := group.Kills(); kills > 0 {
		t.Errorf("the kernel has killed %d processes", kills)
	}
}

func (s *server) floodWithPairs() {
	all := attacks()
	delete(all, "PutBucketNotificationConfiguration") // these two need a target, which only TestFlood's store has
	delete(all, "GetBucketNotificationConfiguration")
	maps.Copy(all, strangerAttacks())
	honest := s.honestCalls()
	run := func(pair [2]kind) {
		s.t.Run(fmt.Sprint(pair), func(t *testing.T) { s.forTest(t).floodWithPair(all, pair, honest) })
	}

	run([2]kind{{"page", reading}, {"long form", inBody}})
	run([2]kind{{"many parameters", inBody}, {"short form", inBody}})
	run([2]kind{{"redirect", reading}, {"ranges", reading}})
	run([2]kind{{"error", reading}, {"short form", reading}})
	run([2]kind{{"GetWebsite", reading}, {"small download", reading}})
	run([2]kind{{"long form", inBody}, {"DeleteObjects", inBody}})

	names := slices.Sorted(maps.Keys(all))
	stalls := []stall{inHead, inBody, reading}
	random := rand.New(rand.NewPCG(testenv.Seed(s.t), 0))
	draw := func() kind { return kind{names[random.IntN(len(names))], stalls[random.IntN(len(stalls))]} }
	for end := time.Now().Add(40 * time.Second); time.Now().Before(end); {
		run([2]kind{draw(), draw()})
	}
}

// floodWithPair opens more connections than the server keeps, and checks the memory and the service for others.
func (s *server) floodWithPair(all map[string]attack, pair [2]kind, honest []call) {
	var texts [][]byte
	for _, k := range pair {
		s.name += "p" // each attack prepares a bucket or user of its own
		texts = append(texts, s.stalled(all[k.attack](s), k.stall))
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	memory := &gauge{}
	running.Go(func() { memory.watch(ctx, s.Server, cancel) })
	for i := range 1000 {
		conn := s.dialSlowly()
		defer conn.Close()
		running.Go(func() { _, _ = conn.Write(texts[i%2]) }) // the server may refuse the rest
	}

	const noise = 4 << 20
	for earlier := int64(-noise); memory.peak.Load() >= earlier+noise && !s.t.Failed(); {
		earlier = memory.peak.Load()
		<-time.After(steadyAfter)
		s.other.HTTP.CloseIdleConnections() // the others must get new connections
		s.serveAnotherUser()
		s.serveHonestCalls(honest)
	}
	s.t.Logf("peak %d MiB", memory.peak.Load()>>20)
	if memory.peak.Load() > memoryLimit {
		s.t.Errorf("the server has exceeded %d MiB", memoryLimit>>20)
	}
}

func (s *server) dialSlowly() net.Conn {
	dial := slowClient().Transport.(*http.Transport).DialContext
	conn, err := dial(s.t.Context(), "tcp", strings.TrimPrefix(s.Endpoint, "http://"))
	s.check(err)
	return conn
}

// stalled returns what a client sends of c before it stalls.
func (s *server) stalled(c call, at stall) []byte {
	r, err := s3raw.NewRequest(s.t.Context(), c.method, s.Endpoint+c.path, strings.NewReader(c.body), c.headers...)
	s.check(err)
	if !c.unsigned {
		s.check(s.client(c).Sign(r))
	}
	var buffer bytes.Buffer
	s.check(r.Write(&buffer))
	text := buffer.Bytes()
	switch {
	case at == inHead:
		return text[:bytes.Index(text, []byte("\r\n\r\n"))]
	case at == inBody && c.body != "":
		return text[:len(text)-1]
	}
	return bytes.Repeat(text, 3) // so that shorter responses fill the buffers too
}
