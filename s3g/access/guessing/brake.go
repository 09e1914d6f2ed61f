// Package guessing slows down and logs the guessing of passwords.
//
// After some wrong passwords for an access key, an address gets its answers late, and the later the more requests it
// sends at once. The same applies to its first right password, or else a guesser would simply not wait for the answers.
//
// A stranger must not lock out the owner, and any address may be that of a proxy or of a whole office. So no request is
// refused, and a right password never waits if the address has sent it before.
package guessing

import (
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/frontend/forwarded"
)

const (
	freeGuesses = 10
	delay       = time.Second / 16 // for each waiting request of the sender
	maxDelay    = 2 * time.Second
	forgetAfter = 15 * time.Minute // without a wrong password
	logFrom     = 3                // wrong passwords
	logEvery    = time.Minute      // for each sender
	maxSenders  = 4096             // in each table
)

// sender is an address that uses an access key. A /64 network of IPv6 counts as one address.
type sender struct {
	address   netip.Addr
	accessKey string
}

func senderOf(address netip.Addr, accessKey string) sender {
	if address.Is6() {
		address = netip.PrefixFrom(address, 64).Masked().Addr()
	}
	return sender{address, accessKey}
}

// detached returns a copy that does not keep the header of the request in memory.
func (s sender) detached() sender { return sender{s.address, strings.Clone(s.accessKey)} }

// guesses are the recent wrong passwords of a sender.
type guesses struct {
	wrong        int
	excused      int // by one right password each: a client may sign only some requests wrongly
	waiting      int
	last, logged time.Time
}

// Brake is safe for concurrent use.
type Brake struct {
	Delay time.Duration // for each waiting request of a sender; only tests change it

	log        zerolog.Logger
	lines      frontend.FailureLog
	maxWaiting int

	mu       sync.Mutex
	guessers *simplelru.LRU[sender, *guesses]
	owners   *simplelru.LRU[sender, struct{}] // a separate table, so that guessers cannot displace owners
	waiting  int
}

// NewBrake returns a brake that writes warnings to log. Waiting requests occupy connections, so at most maxWaiting
// requests wait, and further ones are answered at once.
func NewBrake(maxWaiting int, log zerolog.Logger) *Brake {
	b := &Brake{Delay: delay, log: log, maxWaiting: maxWaiting, lines: frontend.FailureLog{Kind: "wrongly signed"}}
	b.guessers, _ = simplelru.NewLRU[sender, *guesses](maxSenders, nil) // only an invalid size fails
	b.owners, _ = simplelru.NewLRU[sender, struct{}](maxSenders, nil)
	return b
}

// Judge counts a right or wrong password for an existing access key. If the client seems to be guessing, Judge sleeps,
// and so delays the answer.
func (b *Brake) Judge(from forwarded.Client, accessKey string, right bool) {
	s := senderOf(from.Addr, accessKey)
	if !right {
		count := b.countWrong(s)
		b.logWrong(from, accessKey, count)
	} else if b.isOwner(s) { // a guesser behind the same address must not slow down the owner
		return
	}
	// The first right password waits too. Otherwise a guesser would know that every late answer is a refusal, and not
	// wait for it.
	if queue, wait := b.enter(s); queue != nil {
		// The sleep ignores the request's context, which a client could end by closing its half of the connection.
		time.Sleep(wait)
		b.leave(queue)
	}
	if right {
		b.addOwner(s)
	}
}

// countWrong counts a wrong password. It returns the sender's total if it is time for a warning in the log, and
// otherwise 0.
func (b *Brake) countWrong(s sender) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	g := b.recent(s)
	if g == nil {
		g = new(guesses)
		b.guessers.Add(s.detached(), g)
	}
	g.wrong++
	g.last = time.Now()
	if g.wrong < logFrom || time.Since(g.logged) < logEvery {
		return 0
	}
	g.logged = g.last
	return g.wrong
}

// logWrong warns about a sender's wrong passwords, at a limited rate. count is their number, or 0 if no warning is due.
func (b *Brake) logWrong(from forwarded.Client, accessKey string, count int) {
	if count == 0 || !b.lines.Allow(time.Now(), b.log) {
		return
	}
	line := b.log.Warn().Stringer("remote", from.Addr).Str("access_key", accessKey).Int("count", count)
	if from.UntrustedProxy {
		line.Str("hint", "if this address is your proxy, add it to mini.s3g.proxies.trusted")
	}
	line.Msg("repeated wrong passwords")
}

// recent returns the guesses of a sender, or nil. The caller holds mu.
func (b *Brake) recent(s sender) *guesses {
	if g, ok := b.guessers.Get(s); ok && time.Since(g.last) < forgetAfter {
		return g
	}
	return nil
}

// isOwner counts a right password, and reports whether the sender has sent one before.
func (b *Brake) isOwner(s sender) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, known := b.owners.Get(s)
	if g := b.recent(s); known && g != nil {
		// Each right password excuses a wrong one, because a client may sign only some of its requests wrongly.
		g.excused = min(g.excused+1, g.wrong)
	}
	return known
}

func (b *Brake) addOwner(s sender) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.owners.Add(s.detached(), struct{}{})
}

// enter decides how long the answer to a sender is delayed, and counts the request as waiting. The caller sleeps, and
// then passes queue to leave. queue is nil if there is no delay: the sender is not guessing, or too many requests wait.
func (b *Brake) enter(s sender) (queue *guesses, wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	g := b.recent(s)
	// Each right password has excused a wrong one, because a client may sign only some of its requests wrongly.
	isGuessing := g != nil && g.wrong-g.excused > freeGuesses
	if !isGuessing || b.waiting == b.maxWaiting {
		return nil, 0
	}
	g.waiting++
	b.waiting++
	// The delay grows with the queue, so that guessing in parallel gains little.
	return g, min(time.Duration(g.waiting)*b.Delay, maxDelay)
}

func (b *Brake) leave(g *guesses) {
	b.mu.Lock()
	defer b.mu.Unlock()
	g.waiting--
	b.waiting--
}
