package machines

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Decision says how a machine goes on.
type Decision struct {
	Role *Role             // nil: the machine founds the cluster
	Keys map[string][]byte // of a running member; nil if none has answered
	// NameChecked is false if no other machine could say whom it reaches under the name of this one.
	NameChecked bool

	waitsFor string // if it is not "", nothing is decided yet
}

// decide is the rule for the start of a machine. It does no I/O.
//
// Invariant: a machine founds a cluster only after every machine of the topology has said that it has the same
// topology, and that its own disks are empty. An empty store also needs their word that the topology has missed no
// store. So there is one founder, and no new store beside existing data.
func decide(own Greeting, answers []answer) (Decision, error) {
	p := groupAnswers(own, answers)
	agreeing := len(p.members) + len(p.newcomers) + 1 // with this machine
	switch {
	case own.Role != nil: // this machine is a cluster member already
		return decideAsMember(own, p)
	case len(p.objections) > agreeing: // the mistake is probably on this machine
		return Decision{}, refusal(p.objections[0])
	case len(p.members) > 0:
		return decideAsNewcomer(own, p.members)
	case len(p.objections) > 0:
		return Decision{waitsFor: strings.Join(p.objections, "; ")}, nil
	case len(p.silent) > 0:
		return Decision{waitsFor: "no answer from " + strings.Join(p.silent, ", ") +
			"; a cluster begins when all its machines run, because a silent one may have data"}, nil
	}
	return chooseFounder(own, p.newcomers)
}

func refusal(why string) error {
	return ozerr.New(ozerr.InvalidRequest, "%s. Nothing was changed", why)
}

// poll sorts the other machines by their answers.
type poll struct {
	members, newcomers []Greeting // agree with this machine
	objections         []string
	silent             []string
}

// groupAnswers sorts the other machines by their answers: those that object to this machine, silent ones, cluster
// members, and newcomers that are in no cluster yet.
func groupAnswers(own Greeting, answers []answer) (p poll) {
	for _, a := range answers {
		switch why := contradiction(own, a); {
		case why != "":
			// A cluster member heeds only the machines with an om, so that a mistake on new machines cannot stop it.
			if own.Role == nil || own.Role.OMOn(a.from.Host) != "" {
				p.objections = append(p.objections, why)
			}
		case errors.As(a.err, new(*net.DNSError)):
			p.silent = append(p.silent, a.from.Host+" (unknown name)")
		case a.err != nil:
			p.silent = append(p.silent, a.from.Address(GreetingPort))
		case a.Role != nil:
			p.members = append(p.members, a.Greeting)
		default:
			p.newcomers = append(p.newcomers, a.Greeting)
		}
	}
	return p
}

// decideAsMember decides how a machine starts that is a cluster member already. It may start even if no other machine
// answers, because the oms decide whether the cluster can work.
func decideAsMember(own Greeting, p poll) (Decision, error) {
	// Disks with another name are those of a renamed machine, unless a machine with that name still exists.
	if was := own.Role.Host; was != own.Host && own.Topology.Find(was) != nil {
		return Decision{}, refusal(fmt.Sprintf("%s is a disk of %s, but this machine is %s: mount the right disks, "+
			"or empty ones", own.Data, was, own.Host))
	}
	if len(p.members) == 0 && len(p.objections) >= OMs-1 { // most machines with an om object, and nobody agrees
		return Decision{}, refusal(p.objections[0])
	}
	role, err := own.Role.forMachine(own, append([]Greeting{own}, p.members...), p.newcomers)
	if err != nil {
		return Decision{waitsFor: err.Error()}, nil
	}
	return Decision{Role: role, Keys: keysOf(p.members)}, nil
}

// decideAsNewcomer decides for a new machine that has found members of a cluster.
func decideAsNewcomer(own Greeting, members []Greeting) (Decision, error) {
	first := members[0]
	for _, other := range members {
		if other.Cluster != first.Cluster {
			return Decision{waitsFor: differentStores(first, other)}, nil
		}
		mayLackMounts := other.HasOwnDisks && !own.HasOwnDisks
		if mayLackMounts && own.isEmptyAndUnmarked() {
			// Without its mounts, a member would pass for its own empty replacement.
			return Decision{}, refusal(fmt.Sprintf("%s has empty folders on its system disk, unlike %s. Mount all "+
				"disks, then start again. To use the system disk, %s", own.Host, other.Host, howToMarkNew(own)))
		}
	}
	if keysOf(members) == nil {
		return Decision{waitsFor: cmp.Or(disputeOverKeys(members), first.Host+" is starting")}, nil
	}
	role, err := first.Role.forMachine(own, members, nil) // only members choose a replacement
	if err != nil {
		return Decision{}, refusal(err.Error())
	}
	return Decision{Role: role, Keys: keysOf(members)}, nil
}

// keysOf returns the key files for a machine that lacks its own, or nil. A cluster member that does not serve S3 may
// have missed a change of the master key, so its keys count only if no other member contradicts them.
func keysOf(members []Greeting) map[string][]byte {
	if i := slices.IndexFunc(members, func(g Greeting) bool { return g.Keys != nil && g.Serving }); i >= 0 {
		return members[i].Keys
	}
	i := slices.IndexFunc(members, func(g Greeting) bool { return g.Keys != nil })
	if i < 0 || disputeOverKeys(members) != "" {
		return nil
	}
	return members[i].Keys
}

// disputeOverKeys names two cluster members with different master keys, or returns "".
func disputeOverKeys(members []Greeting) string {
	for i, a := range members {
		for _, b := range members[:i] {
			if !shareMasterKeys(a, b) {
				return differentMasterKeys(b, a)
			}
		}
	}
	return ""
}

// chooseFounder decides which machine founds the cluster: the one with data, or else the first one. The others wait for
// it. It is called when all machines agree with this one, and none is in a cluster yet.
func chooseFounder(own Greeting, others []Greeting) (Decision, error) {
	withData := slices.DeleteFunc(slices.Concat(others, []Greeting{own}), func(g Greeting) bool { return g.Data == "" })
	founder := own.Topology[0].Host
	// missesStore means that a machine has a store near its empty folders, so the command line may be mistyped. That
	// matters only if no machine has data, because an empty store would then be founded.
	firstToMiss := slices.IndexFunc(others, missesStore)
	switch {
	case len(withData) > 1:
		return Decision{waitsFor: differentStores(withData[0], withData[1])}, nil
	case len(withData) == 1:
		founder = withData[0].Host
	case missesStore(own):
		return Decision{}, refusal(missedStore(own))
	case firstToMiss >= 0:
		return Decision{waitsFor: missedStore(others[firstToMiss])}, nil
	}
	if founder == own.Host {
		return Decision{}, nil // without a Role, this machine founds the cluster
	}
	return Decision{waitsFor: founder + " is preparing the metadata"}, nil
}

// missesStore reports whether a machine has a store near its empty folders, which the operator may have meant.
func missesStore(g Greeting) bool { return len(g.Nearby) > 0 && !g.MarkedNew }

func missedStore(g Greeting) string {
	return fmt.Sprintf("%s has a store in %s, but the command line names only empty folders. To keep its objects, "+
		"put exactly its folders into the command line on every machine. To begin an empty store beside it, %s",
		g.Host, strings.Join(g.Nearby, " "), howToMarkNew(g))
}

// howToMarkNew says how an operator sets Greeting.MarkedNew.
func howToMarkNew(g Greeting) string {
	return fmt.Sprintf(`create an empty file "new" in %s on %s, and start that machine again`,
		g.Topology.Find(g.Host).Folders[0], g.Host)
}
