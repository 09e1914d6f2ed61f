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
		// The map is about to grow. To bound its size, forget long-silent gateways, and ignore this one if it is full.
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

// Await waits briefly for the next periodic announcement of each running gateway, and then returns all known gateways.
// Only those that have announced themselves during the call are Good. listeningSince is when this leader began to
// receive announcements.
func (g *Gateways) Await(ctx context.Context, listeningSince time.Time) []Server {
	const pollInterval = 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, announcementWait)
	defer cancel()

	start := time.Now()
	for {
		servers, anyUnconfirmed := g.asServers(start)
		// A new leader may not have heard of every gateway yet.
		knowsAllGateways := time.Since(listeningSince) > announcementWait
		if knowsAllGateways && !anyUnconfirmed {
			return servers
		}
		if !ticks.Sleep(ctx, pollInterval) { // the time is up
			return servers
		}
	}
}

// asServers returns all known gateways, each with a condition that says whether it has announced itself since
// checkStart. anyUnconfirmed reports whether some gateway has yet to do so, although it was running shortly before.
func (g *Gateways) asServers(checkStart time.Time) (servers []Server, anyUnconfirmed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(g.byID)) {
		last := g.byID[id]                            // the gateway's most recent announcement
		host, port, _ := net.SplitHostPort(last.Name) // after an error, host is "", which matches no name
		server := Server{ID: id, Kind: Gateway, Title: "gateway " + last.Title(), Names: []string{last.Name, host},
			Machine: last.Machine, BootID: last.BootId, Announced: last.AnnounceGateway}
		if last.Ip != "" {
			server.Names = append(server.Names, net.JoinHostPort(last.Ip, port))
		}

		switch {
		case last.at.After(checkStart):
			server.Condition = Good
		case checkStart.Sub(last.at) < runningWithin:
			server.Condition = Unconfirmed
			anyUnconfirmed = true
		default:
			server.Condition = Gone
		}
		servers = append(servers, server)
	}
	return servers, anyUnconfirmed
}

// AddGateways adds gateways to the census, together with the rules for which of them must keep running. Each rule is a
// Service: a set of servers, of which MayStop demands that enough remain.
func (c *Census) AddGateways(gateways []Server) {
	// The census lists a backup only while a restore is reading from it, which happens through a gateway.
	isRestoring := slices.ContainsFunc(c.Servers, func(server Server) bool { return server.Kind == Backup })
	if isRestoring {
		c.Services = append(c.Services, backupReadingService(gateways))
	}

	c.Servers = append(c.Servers, gateways...)
	s3 := serviceNeedingOneOf(gateways, "No other gateway is running, so S3 requests would fail.")
	c.Services = append(c.Services, s3)

	// Encrypted objects must stay readable. That takes a gateway that has their key, can use it, and will not lose it.
	c.Services = append(c.Services, decryptionServices(gateways)...)
	for _, keyID := range failingKeys(gateways) {
		cannotUseKey := func(a *ompb.AnnounceGateway) bool { return slices.Contains(a.GetFailingKeys(), keyID) }
		c.requireUnaffectedGateway(gateways, cannotUseKey, "cannot use the encryption key "+strconv.Quote(keyID))
	}
	keyFileChanged := (*ompb.AnnounceGateway).GetKeyFileChanged
	c.requireUnaffectedGateway(gateways, keyFileChanged, "would lose an encryption key at a restart")
}

// newService returns the rule that a minimum number of the given servers must keep running. outage tells the operator
// what would happen otherwise.
func newService(servers []Server, minimum int, outage string) Service {
	service := Service{Need: minimum, Outage: outage}
	// Services are checked by the same code as data, so each server counts as one copy of the service.
	for _, server := range servers {
		service.Copies = append(service.Copies, Copy{server.ID, Good})
	}
	return service
}

// serviceNeedingOneOf returns a service that works as long as any one of the servers keeps running.
func serviceNeedingOneOf(servers []Server, outage string) Service {
	return newService(servers, 1, outage)
}

// runningGateways returns the gateways that are not known to have stopped.
func runningGateways(gateways []Server) []Server {
	return slices.DeleteFunc(slices.Clone(gateways), func(gateway Server) bool { return gateway.Condition == Gone })
}

// failingKeys returns the ids of the encryption keys that some gateway cannot use.
func failingKeys(gateways []Server) (ids []string) {
	for _, s := range gateways {
		ids = append(ids, s.Announced.GetFailingKeys()...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// requireUnaffectedGateway adds the rule that one gateway without a certain problem, such as a wrong encryption key,
// must keep running. problem completes the sentence "The other gateways ...".
func (c *Census) requireUnaffectedGateway(gateways []Server, hasProblem func(*ompb.AnnounceGateway) bool,
	problem string) {
	running := runningGateways(gateways)
	var unaffected []Server
	for _, gateway := range running {
		if !hasProblem(gateway.Announced) {
			unaffected = append(unaffected, gateway)
		}
	}

	if len(unaffected) == len(running) {
		return // no gateway has the problem
	}
	if len(unaffected) == 0 {
		return // all have it, and the operator must be able to restart them with the right keys
	}
	c.Services = append(c.Services, serviceNeedingOneOf(unaffected, "The other gateways "+problem+"."))
}

// decryptionServices keeps an operator from stopping the last gateway that has an encryption key in active use. For
// such a key it returns a Service: the set of gateways with the key, of which one must keep running.
//
// Older keys are left to gatewaysToTry, because only a search of the objects shows whether they are still needed.
func decryptionServices(gateways []Server) (services []Service) {
	running := runningGateways(gateways)
	for _, key := range activeKeys(running) {
		var holders []Server
		for _, gateway := range running {
			if slices.Contains(gateway.Announced.GetEncryptionKeys(), key) {
				holders = append(holders, gateway)
			}
		}
		if len(holders) == len(running) {
			continue // every gateway has the key, and the last gateway may not be stopped anyway
		}
		id, _, _ := strings.Cut(key, ":") // the rest is the key's checksum
		outage := "No other gateway has the encryption key " + id + ", so its objects could not be read."
		services = append(services, serviceNeedingOneOf(holders, outage))
	}
	return services
}

// activeKeys returns the keys with which the gateways encrypt new objects, sorted and each once.
func activeKeys(gateways []Server) []string {
	isActive := map[string]bool{}
	for _, gateway := range gateways {
		if keys := gateway.Announced.GetEncryptionKeys(); len(keys) > 0 {
			isActive[keys[0]] = true // the gateway's other keys only decrypt
		}
	}
	return slices.Sorted(maps.Keys(isActive))
}

// gatewaysToTry checks whether stopping some servers might leave objects that no gateway can decrypt. If so, it returns
// the names of the gateways that stop and of those that remain, and the client finds out by having them decrypt
// samples. Otherwise both lists are nil. stopped has indexes into c.Servers.
func (c *Census) gatewaysToTry(stopped []int) (stopping, remaining []string) {
	var stoppingKeys, remainingKeys []string
	stopsVaultUser := false
	for i, server := range c.Servers {
		gateway := server.Announced
		if gateway == nil || server.Condition == Gone {
			continue // not a running gateway
		}
		if slices.Contains(stopped, i) {
			stopping = append(stopping, gateway.Title())
			stoppingKeys = append(stoppingKeys, gateway.EncryptionKeys...)
			stopsVaultUser = stopsVaultUser || gateway.HasVault
		} else if server.Condition == Good {
			remaining = append(remaining, gateway.Title())
			remainingKeys = append(remainingKeys, gateway.EncryptionKeys...)
		}
	}

	losesKey := slices.ContainsFunc(stoppingKeys, func(key string) bool { return !slices.Contains(remainingKeys, key) })
	// The announcements do not show which keys in Vault a gateway can access, so those keys always have to be tested.
	if losesKey || stopsVaultUser {
		return stopping, remaining
	}
	return nil, nil
}

// backupReadingService returns the rule that no running gateway may be stopped during a restore. The restore reads the
// backup through a gateway, and om does not know which gateways have access to it.
func backupReadingService(gateways []Server) Service {
	const outage = "A restore is under way, and this may be the only gateway that can read the backup."
	running := runningGateways(gateways)
	return newService(running, len(running), outage)
}
