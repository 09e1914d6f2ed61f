package safety

import (
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// announcementWait is the time within which a gateway that works announces itself. It does so every two seconds.
	announcementWait = 2500 * time.Millisecond
	runningWithin    = 2 * announcementWait // a gateway still counts as running if it has missed one announcement
	gatewaysKept     = time.Hour            // a gateway that has stopped can be named for this long
	maxGateways      = 10_000
)

// Gateways holds the gateways that have announced themselves to a leader. The zero value is ready.
type Gateways struct {
	mu   sync.Mutex
	byID map[string]announcement
}

type announcement struct {
	*ompb.AnnounceGateway
	at time.Time
}

// Announce notes that a gateway takes requests now.
func (g *Gateways) Announce(a *ompb.AnnounceGateway) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.byID == nil {
		g.byID = map[string]announcement{}
	}
	id := "gateway " + a.Title() + " " + a.BootId
	if _, known := g.byID[id]; !known {
		maps.DeleteFunc(g.byID, func(_ string, old announcement) bool { return time.Since(old.at) > gatewaysKept })
		if len(g.byID) >= maxGateways {
			return
		}
	}
	g.byID[id] = announcement{a, time.Now()}
}

// OlderThan returns the name of a running gateway whose release has a lower feature level, "" if there is none.
func (g *Gateways) OlderThan(level uint32) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, a := range g.byID {
		if a.FeatureLevel < level && time.Since(a.at) < runningWithin {
			return a.Name
		}
	}
	return ""
}

// Running returns the last announcement of each running gateway. A leader that has only just begun listening first
// waits for the announcements.
func (g *Gateways) Running(ctx context.Context, listening time.Time) []*ompb.AnnounceGateway {
	if !ticks.Sleep(ctx, announcementWait-time.Since(listening)) {
		return nil
	}
	return g.Heard()
}

// Heard returns the last announcement of each running gateway. Unlike Running, it does not wait for announcements, so
// the list of a new leader may be incomplete.
func (g *Gateways) Heard() (running []*ompb.AnnounceGateway) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(g.byID)) {
		if a := g.byID[id]; time.Since(a.at) < runningWithin {
			running = append(running, a.AnnounceGateway)
		}
	}
	return running
}

// Await returns all known gateways. A gateway counts as good only if it announces itself during the call.
// listening is the time at which this leader began to receive announcements.
func (g *Gateways) Await(ctx context.Context, listening time.Time) []Server {
	ctx, cancel := context.WithTimeout(ctx, announcementWait)
	defer cancel()
	asked := time.Now()
	for {
		servers, mayAnnounce := g.asServers(asked)
		// The wait ends early if every gateway that was running has announced itself, unless this leader is so new that
		// it may not know them all.
		complete := !mayAnnounce && time.Since(listening) > announcementWait
		if complete || !ticks.Sleep(ctx, 50*time.Millisecond) {
			return servers
		}
	}
}

// asServers describes all known gateways. One that has announced itself after the time asked is Good. One that did so
// shortly before is Unconfirmed, and any other is Gone. mayAnnounce reports whether one is Unconfirmed.
func (g *Gateways) asServers(asked time.Time) (servers []Server, mayAnnounce bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(g.byID)) {
		a := g.byID[id]
		host, port, _ := net.SplitHostPort(a.Name) // after an error, host is "", which matches no name
		s := Server{ID: id, Kind: Gateway, Title: "gateway " + a.Title(), Names: []string{a.Name, host},
			Machine: a.Machine, BootID: a.BootId, Announced: a.AnnounceGateway}
		if a.Ip != "" {
			s.Names = append(s.Names, net.JoinHostPort(a.Ip, port))
		}
		switch {
		case a.at.After(asked):
			s.Condition = Good
		case asked.Sub(a.at) < runningWithin:
			s.Condition = Unconfirmed
			mayAnnounce = true
		default:
			s.Condition = Gone
		}
		servers = append(servers, s)
	}
	return servers, mayAnnounce
}

// AddGateways adds gateways to the census. At least one of them must keep running.
func (c *Census) AddGateways(gateways []Server) {
	service := Service{Group: Group{Need: 1}, Outage: "No other gateway is running, so S3 requests would fail."}
	for _, s := range gateways {
		service.Copies = append(service.Copies, Copy{s.ID, Good})
	}
	if slices.ContainsFunc(c.Servers, func(s Server) bool { return s.Kind == Backup }) {
		c.Services = append(c.Services, restoreService(gateways))
	}
	c.Servers = append(c.Servers, gateways...)
	c.Services = append(c.Services, service)
	c.Services = append(c.Services, decryptionServices(gateways)...)
	for _, id := range failingKeys(gateways) {
		fails := func(a *ompb.AnnounceGateway) bool { return slices.Contains(a.GetFailingKeys(), id) }
		c.keepOneWithout(gateways, fails, "cannot use the encryption key "+strconv.Quote(id))
	}
	c.keepOneWithout(gateways, (*ompb.AnnounceGateway).GetKeyFileChanged, "would lose an encryption key at a restart")
}

// failingKeys returns the ids of the encryption keys that some gateway cannot use.
func failingKeys(gateways []Server) (ids []string) {
	for _, s := range gateways {
		ids = append(ids, s.Announced.GetFailingKeys()...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// keepOneWithout makes the census refuse to stop the last gateway that is free of a problem, such as a wrong key. It
// adds a service that needs one of these gateways. If all gateways have the problem, no service is added, so that they
// can be restarted with the right keys.
func (c *Census) keepOneWithout(gateways []Server, hasProblem func(*ompb.AnnounceGateway) bool, problem string) {
	service := Service{Group: Group{Need: 1}, Outage: "The other gateways " + problem + "."}
	affected := false
	for _, s := range gateways {
		switch {
		case s.Condition == Gone:
			continue
		case hasProblem(s.Announced):
			affected = true
		default:
			service.Copies = append(service.Copies, Copy{s.ID, Good})
		}
	}
	if affected && len(service.Copies) > 0 {
		c.Services = append(c.Services, service)
	}
}

// decryptionServices keeps the last gateway with an encryption key from being stopped. It returns a service for each
// key in use, and that service needs one gateway with the key. Keys that all running gateways have are left out.
func decryptionServices(gateways []Server) (services []Service) {
	running := slices.DeleteFunc(slices.Clone(gateways), func(s Server) bool { return s.Condition == Gone })
	inUse := map[string]bool{}
	for _, s := range running {
		if keys := s.Announced.GetEncryptionKeys(); len(keys) > 0 {
			inUse[keys[0]] = true // the first key encrypts new objects
		}
	}
	for _, key := range slices.Sorted(maps.Keys(inUse)) {
		id, _, _ := strings.Cut(key, ":") // the rest is the key's checksum
		service := Service{Group: Group{Need: 1},
			Outage: "No other gateway has the encryption key " + id + ", so its objects could not be read."}
		for _, s := range running {
			if slices.Contains(s.Announced.GetEncryptionKeys(), key) {
				service.Copies = append(service.Copies, Copy{s.ID, Good})
			}
		}
		if len(service.Copies) < len(running) {
			services = append(services, service)
		}
	}
	return services
}

// gatewaysToTry returns the gateways on which the encryption keys must be tried out before a stop. The trial shows
// whether a key would be lost. It is needed if a stopping gateway uses Vault, or announces a key that no remaining one
// announces. Otherwise both lists are nil. stopped has positions in c.Servers.
func (c *Census) gatewaysToTry(stopped []int) (stopping, remaining []string) {
	var leavingKeys, remainingKeys []string
	vault := false
	for i, s := range c.Servers {
		switch a := s.Announced; {
		case a == nil || s.Condition == Gone: // not a running gateway
		case slices.Contains(stopped, i):
			stopping = append(stopping, a.Title())
			leavingKeys = append(leavingKeys, a.EncryptionKeys...)
			vault = vault || a.HasVault
		case s.Condition == Good:
			remaining = append(remaining, a.Title())
			remainingKeys = append(remainingKeys, a.EncryptionKeys...)
		}
	}
	lost := func(key string) bool { return !slices.Contains(remainingKeys, key) }
	if vault || slices.ContainsFunc(leavingKeys, lost) {
		return stopping, remaining
	}
	return nil, nil
}

// restoreService needs every running gateway, because om does not know which of them can read the backup.
func restoreService(gateways []Server) Service {
	service := Service{Outage: "A restore is under way, and this may be the only gateway that can read the backup."}
	for _, s := range gateways {
		if s.Condition != Gone {
			service.Copies = append(service.Copies, Copy{s.ID, Good})
		}
	}
	service.Need = len(service.Copies)
	return service
}
