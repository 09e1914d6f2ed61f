package exhaustion

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/s3g"
)

const (
	clients     = 200
	memoryLimit = 256 << 20
	budget      = "192MB" // what a server takes in a container of memoryLimit

	// steadyAfter is for how long the memory must not grow before a flood ends whose requests still wait.
	steadyAfter = 700 * time.Millisecond
)

// An attack prepares what an operation needs, and returns the operation's most expensive request.
type attack func(s *server) call

func attacks() map[string]attack {
	all := map[string]attack{}
	for _, some := range []map[string]attack{
		objectAttacks(), uploadAttacks(), bucketAttacks(), settingAttacks(), consoleAttacks(), endpointAttacks(),
		replicationAttacks(), iamAttacks(), adminReadAttacks(), adminWriteAttacks(), importAttacks(),
	} {
		maps.Copy(all, some)
	}
	return all
}

func TestEveryOperationHasAnAttack(t *testing.T) {
	testenv.Medium(t)
	all := attacks()
	for _, name := range s3g.Operations() {
		if all[name] == nil {
			t.Errorf("add the most expensive request of %s to this package", name)
		}
		delete(all, name)
	}
	for name := range all {
		t.Errorf("%s is not an operation", name)
	}
}

// TestFlood sends each attack from many clients that do not read the bodies of their responses.
//
// A user has a daily limit for changes of settings, which root needs to prepare later attacks. So each API gets a store
// of its own, and each flood of a bucket's settings a user of its own.
func TestFlood(t *testing.T) {
	testenv.Long(t)
	all := attacks()
	namesByAPI := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		api, _, hasPrefix := strings.Cut(name, ":")
		if !hasPrefix {
			api = "s3"
		}
		namesByAPI[api] = append(namesByAPI[api], name)
	}
	for _, api := range slices.Sorted(maps.Keys(namesByAPI)) {
		settings := map[string]string{"mini.om.notification.targets": "log=file:" + t.TempDir() + "/events"}
		store := startStore(t, "", settings)
		for _, name := range namesByAPI[api] {
			t.Run(name, func(t *testing.T) {
				s := store.forTest(t)
				c := all[name](s)
				if strings.HasPrefix(name, "PutBucket") {
					c.keys = s.newAdministrator()
				}
				s.flood(c)
			})
		}
	}
}

func TestFloodOfDiskRemovals(t *testing.T) {
	testenv.Long(t)
	disk := t.TempDir() + "/disk"
	s := startStore(t, disk+"{1...6}", nil)
	s.many(8, func(i int) call { return put("/other"+longKey(i), fill(largeSize)) })
	s.flood(post("/?ozone-disks&remove="+disk+"1", ""))
}

// flood checks the memory and the service for another user, while all clients send c.
func (s *server) flood(c call) {
	ctx, cancel := context.WithTimeout(s.t.Context(), s3raw.Timeout)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	memory := &gauge{}
	running.Go(func() { memory.watch(ctx, s.Server, cancel) })
	responses := make(chan s3raw.Response, clients)
	slow := s.client(c)
	slow.HTTP = slowClient()
	defer slow.HTTP.CloseIdleConnections()
	for range clients {
		running.Go(func() { sendAndPause(ctx, slow, c, responses) })
	}
	statuses := s.awaitSaturation(ctx, c, responses, memory)
	if c.meanwhile != nil {
		c.meanwhile()
	}
	s.serveAnotherUser()
	s.t.Logf("peak %d MiB, responses by status %v", memory.peak.Load()>>20, statuses)
	if memory.peak.Load() > memoryLimit {
		s.t.Errorf("the server has exceeded %d MiB", memoryLimit>>20)
	}
}

// slowClient has small segments and buffers. Otherwise the kernel would take megabytes of a response off the server.
func slowClient() *http.Client {
	dialer := &net.Dialer{Control: func(_, _ string, conn syscall.RawConn) error {
		var refused error
		err := conn.Control(func(fd uintptr) {
			refused = errors.Join(syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 4096),
				syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1400),
				syscall.SetsockoptLinger(int(fd), syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{Onoff: 1}))
		})
		return errors.Join(err, refused)
	}}
	return &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableCompression: true}}
}

// sendAndPause reports the response to c. It leaves the body of an expected response unread until ctx ends.
func sendAndPause(ctx context.Context, client *s3raw.Client, c call, responses chan<- s3raw.Response) {
	response, err := c.open(ctx, client)
	if err != nil || !c.expects(response.StatusCode) {
		responses <- s3raw.Read(response, err)
		return
	}
	defer response.Body.Close()
	responses <- s3raw.Response{Status: response.StatusCode}
	<-ctx.Done()
}

// awaitSaturation waits until all responses have begun, or the memory has stopped growing. At least one request must
// be accepted, so that a mistake in an attack cannot pass. The others may fail: a bucket is deleted only once.
func (s *server) awaitSaturation(ctx context.Context, c call, responses <-chan s3raw.Response, memory *gauge) map[int]int {
	statuses := map[int]int{}
	var last s3raw.Response
	var check <-chan time.Time // nil until a request has been accepted
	var earlier int64
	for begun := 0; begun < clients; {
		select {
		case last = <-responses:
			begun++
			statuses[last.Status]++
			if check == nil && c.expects(last.Status) {
				check = time.Tick(steadyAfter)
				earlier = memory.peak.Load()
			}
		case <-check:
			const noise = 4 << 20
			if memory.peak.Load() < earlier+noise {
				return statuses
			}
			earlier = memory.peak.Load()
		}
	}
	if check == nil {
		s.t.Errorf("no request was accepted: %v", errors.Join(last.Expect(http.StatusOK), ctx.Err()))
	}
	return statuses
}

func (s *server) serveAnotherUser() {
	ctx, cancel := context.WithTimeout(s.t.Context(), 15*time.Second)
	defer cancel()
	for _, c := range []call{put("/other/key", fill(100<<10)), get("/other/key"), get("/other?list-type=2")} {
		if err := s3raw.Read(c.open(ctx, s.other)).Expect(http.StatusOK); err != nil {
			s.t.Errorf("another user's %s %s: %v", c.method, c.path, err)
			return
		}
	}
}
