package machines

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Greeting is what a machine tells every holder of the admin key. It is sent as JSON, like the label that has its Role.
type Greeting struct {
	Host        string
	Process     string   // random; tells two servers with the same Host apart
	Topology    Topology `json:"Line"` // the name that the previous release sends and expects
	Credentials string   // a keyed hash of the root credentials
	HTTPS       bool     // the machine has a certificate for S3

	// MasterKeys has the fingerprints of the keys of server-side encryption, of which the first encrypts. It is empty
	// if the machine takes the keys from another one.
	MasterKeys []string
	// HasNoMasterKeys means that the machine has opened its disks, and got no keys from anywhere.
	HasNoMasterKeys bool

	Data    string // a folder that a store has used; "" if all are empty
	Cluster string // the id of that store, if it is known
	Role    *Role  // nil unless the machine is a member of a cluster

	HasOwnDisks bool     // no folder is on the disk of the operating system
	Nearby      []string // if Data is "", the folders with a store that the topology may have missed
	MarkedNew   bool     // the operator has confirmed with a file that the machine is meant to begin empty

	// Keys has the key files by name. It is nil until the machine's Role is on stable storage.
	Keys map[string][]byte

	Serving   bool // the machine has passed CheckMayServe
	Finishing bool // the machine is stopping, and still needs the cluster
}

// isClusterMember reports whether the machine already belongs to a cluster.
func (g Greeting) isClusterMember() bool { return g.Role != nil }

// hasData reports whether a store has used any of the machine's folders.
func (g Greeting) hasData() bool { return g.Data != "" }

// isEmptyAndUnmarked reports whether a machine has no data, and no operator has confirmed that it should begin empty.
func (g Greeting) isEmptyAndUnmarked() bool { return g.Data == "" && !g.MarkedNew }

const (
	greetingMethod  = "machine.Greet"
	greetingTimeout = 3 * time.Second
	greetingPause   = 300 * time.Millisecond
	// A reason to wait is repeated after this time, so that the end of the log has it.
	noticeInterval = time.Minute
)

// Greeter exchanges greetings with the other machines. Call Publish first.
type Greeter struct {
	Network rpc.ClientOptions
	own     atomic.Pointer[Greeting]
}

// Publish sets the greeting of this machine, and fills in its Process.
func (g *Greeter) Publish(own Greeting) {
	own.Process = rand.Text()
	if last := g.own.Load(); last != nil {
		own.Process = last.Process
	}
	g.own.Store(&own)
}

// Register makes a server answer with the greeting. The server must demand the admin key.
func (g *Greeter) Register(server *rpc.Server) {
	server.Unary(greetingMethod, func(context.Context, *emptypb.Empty) (*wrapperspb.BytesValue, error) {
		text, err := json.Marshal(g.own.Load())
		return wrapperspb.Bytes(text), err
	})
	server.Unary(callBackMethod, g.callBack)
}

// Meet greets the other machines until this one can go on, is refused, or ctx ends. notice gets the reasons to wait.
func (g *Greeter) Meet(ctx context.Context, notice func(why string)) (Decision, error) {
	var said string
	var saidAt time.Time
	own := *g.own.Load()
	for {
		decision, err := g.meetOnce(ctx, own)
		if ctx.Err() != nil {
			return decision, ctx.Err()
		}
		if err != nil || decision.waitsFor == "" {
			return decision, err
		}
		if decision.waitsFor != said || time.Since(saidAt) > noticeInterval {
			said = decision.waitsFor
			saidAt = time.Now()
			notice(said)
		}
		ticks.Sleep(ctx, greetingPause)
	}
}

// meetOnce greets all other machines once, and decides from their answers how this machine starts. If the decision has
// waitsFor set, the caller should try again later. An error means that the machine must not start.
func (g *Greeter) meetOnce(ctx context.Context, own Greeting) (Decision, error) {
	answers := g.askAll(ctx, own)
	decision, err := decide(own, answers)
	if err != nil || decision.waitsFor != "" {
		return decision, err
	}

	// This machine may be a clone, or may have been replaced by another with the same host name. So the other machines
	// act as witnesses: each dials that name, and reports which process has answered.
	witnesses := g.askWitnesses(ctx, own, answers)
	err = checkName(own, witnesses)
	if errors.Is(err, ErrNameTaken) {
		return Decision{}, refusal(err.Error())
	}
	if err != nil { // a problem with DNS or a firewall, which can be fixed while this machine waits
		return Decision{waitsFor: err.Error()}, nil
	}
	decision.NameChecked = len(witnesses) > 0
	return decision, nil
}

// CheckMayServe asks the other machines for their settings, and returns an error if this machine must not serve S3.
// That is the case if its master keys differ from theirs, or if they serve HTTPS and this machine has no certificate.
// The result is also published in this machine's greeting, for the other machines to see.
//
// The first exchange of greetings, in Meet, is too early for these checks. At that time, the other machines may still
// be down, and a new machine has no keys yet.
func (g *Greeter) CheckMayServe(ctx context.Context) error {
	own := *g.own.Load()
	answers := g.askAll(ctx, own)
	err := cmp.Or(checkMasterKeys(own, answers), checkHTTPS(own, answers), ctx.Err())
	own.Serving = err == nil
	g.Publish(own)
	return err
}

// HasOutvotedCredentials reports whether at least half of the running cluster members have other root credentials than
// this machine, and no member serves S3 with those of this machine.
func (g *Greeter) HasOutvotedCredentials(ctx context.Context) bool {
	own := *g.own.Load()
	return hasOutvotedCredentials(own, g.askAll(ctx, own))
}

// SetFinishing changes that field of this machine's greeting.
func (g *Greeter) SetFinishing(finishing bool) {
	own := *g.own.Load()
	own.Finishing = finishing
	g.Publish(own)
}

// AwaitFinished waits until the other machines that are shutting down have finished their last requests, for which they
// may need this machine's servers. Such machines set Finishing in their greeting. The wait also ends with ctx.
func (g *Greeter) AwaitFinished(ctx context.Context) {
	isFinishing := func(a answer) bool { return a.Finishing }
	for slices.ContainsFunc(g.askAll(ctx, *g.own.Load()), isFinishing) {
		if !ticks.Sleep(ctx, greetingPause) {
			return
		}
	}
}

// answer is the greeting of another machine, or the reason why there is none.
type answer struct {
	from Machine
	Greeting
	err error
}

// askAll asks all other machines for their greetings in parallel. own is this machine's greeting, which lists them. The
// result has one answer for each machine, with either its greeting or an error.
func (g *Greeter) askAll(ctx context.Context, own Greeting) (answers []answer) {
	ctx, cancel := context.WithTimeout(ctx, greetingTimeout)
	defer cancel()
	for _, m := range own.Topology {
		if m.Host != own.Host {
			answers = append(answers, answer{from: m})
		}
	}
	var asking sync.WaitGroup
	for i := range answers {
		asking.Go(func() {
			answers[i].Greeting, answers[i].err = g.ask(ctx, answers[i].from.Address(GreetingPortOffset))
		})
	}
	asking.Wait()
	return answers
}

func (g *Greeter) ask(ctx context.Context, address string) (greeting Greeting, _ error) {
	client := rpc.NewClient(address, g.Network)
	defer client.Close()
	var text wrapperspb.BytesValue
	if err := client.Call(ctx, greetingMethod, &emptypb.Empty{}, &text); err != nil {
		return greeting, err
	}
	err := json.Unmarshal(text.Value, &greeting)
	return greeting, err
}
