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

// decide determines how this machine starts, given its own greeting and the answers of all other machines. The machine
// resumes its role in a cluster, joins a cluster, creates one, or waits. An error means that it must not start. decide
// does no I/O.
func decide(own Greeting, answers []answer) (Decision, error) {
	others := groupAnswers(own, answers)
	if own.isClusterMember() {
		return decideAsMember(own, others)
	}

	agreeing := len(others.members) + len(others.newcomers) + 1 // including this machine
	if len(others.conflicts) > agreeing {
		return Decision{}, refusal(others.conflicts[0]) // the mistake is probably on this machine
	}
	if clusterExists := len(others.members) > 0; clusterExists {
		return decideAsNewcomer(own, others.members)
	}

	// A cluster is created only when every machine has answered, and none disagrees. That ensures that all machines
	// choose the same founder, and that no new store is created beside existing data.
	if len(others.conflicts) > 0 {
		return Decision{waitsFor: strings.Join(others.conflicts, "; ")}, nil
	}
	if len(others.silent) > 0 {
		return Decision{waitsFor: "no answer from " + strings.Join(others.silent, ", ") +
			"; a cluster begins when all its machines run, because a silent one may have data"}, nil
	}
	return chooseFounder(own, others.newcomers)
}

func refusal(why string) error {
	return ozerr.New(ozerr.InvalidRequest, "%s. Nothing was changed", why)
}

// answerGroups holds the other machines, grouped by their answers to this machine's greeting.
type answerGroups struct {
	members, newcomers []Greeting // agree with this machine
	conflicts          []string
	silent             []string
}

// groupAnswers divides the other machines into four groups: those whose settings or data conflict with this machine's,
// those that have not answered, cluster members, and newcomers that are in no cluster yet.
func groupAnswers(own Greeting, answers []answer) (groups answerGroups) {
	for _, reply := range answers {
		conflict := contradiction(own, reply)
		switch {
		case conflict != "":
			// Once this machine is in a cluster, it ignores conflicts with machines that run no om. Otherwise a mistake
			// on newly added machines could keep it from starting.
			if own.isClusterMember() && own.Role.OMOn(reply.from.Host) == "" {
				continue
			}
			groups.conflicts = append(groups.conflicts, conflict)
		case errors.As(reply.err, new(*net.DNSError)):
			groups.silent = append(groups.silent, reply.from.Host+" (unknown name)")
		case reply.err != nil:
			groups.silent = append(groups.silent, reply.from.Address(GreetingPortOffset))
		case reply.isClusterMember():
			groups.members = append(groups.members, reply.Greeting)
		default:
			groups.newcomers = append(groups.newcomers, reply.Greeting)
		}
	}
	return groups
}

// decideAsMember decides how a machine starts that already belongs to a cluster. others has the answers of the other
// machines. The machine may start even if none has answered, because the oms decide whether the cluster can work.
func decideAsMember(own Greeting, others answerGroups) (Decision, error) {
	if err := checkDisksAreOwn(own); err != nil {
		return Decision{}, err
	}
	if err := checkSettingsNotOutvoted(others); err != nil {
		return Decision{}, err
	}

	// The Role on this machine's disks says which hosts run the cluster's oms. Bring it up to date, because such a host
	// may have been renamed, or replaced by a machine that is new to the cluster.
	clusterMembers := append([]Greeting{own}, others.members...)
	role, err := own.Role.forMachine(own, clusterMembers, others.newcomers)
	if err != nil {
		// The only possible error is that no new host was found for an om. That host may just not have started yet, so
		// wait instead of failing.
		return Decision{waitsFor: err.Error()}, nil
	}
	return Decision{Role: role, Keys: keysOf(others.members)}, nil
}

// checkDisksAreOwn refuses to start a cluster member with the disks of another machine.
//
// The disks remember the name of their machine. A different name is fine if the machine was renamed. But if the cluster
// still has a machine with the remembered name, the disks belong to that machine.
func checkDisksAreOwn(own Greeting) error {
	hostOnDisks := own.Role.Host
	if hostOnDisks != own.Host && own.Topology.Find(hostOnDisks) != nil {
		return refusal(fmt.Sprintf("%s is a disk of %s, but this machine is %s: mount the right disks, "+
			"or empty ones", own.Data, hostOnDisks, own.Host))
	}
	return nil
}

// checkSettingsNotOutvoted refuses to start this machine, a cluster member, if its settings or data conflict with those
// of most machines that run an om. If any cluster member agrees with this machine, it is unclear who is wrong, so the
// machine may start.
//
// others has the other machines, grouped by how their answers compare with this machine's settings.
func checkSettingsNotOutvoted(others answerGroups) error {
	const majorityOfOMs = OMs/2 + 1
	conflictingOMs := len(others.conflicts) // conflicts with machines that run no om were filtered out before
	anyClusterMemberAgrees := len(others.members) > 0
	if conflictingOMs >= majorityOfOMs && !anyClusterMemberAgrees {
		return refusal(others.conflicts[0])
	}
	return nil
}

// decideAsNewcomer decides whether a new machine can join an existing cluster now. clusterMembers has the greetings of
// the machines that are in the cluster already, and must not be empty.
func decideAsNewcomer(own Greeting, clusterMembers []Greeting) (Decision, error) {
	first := clusterMembers[0]
	for _, other := range clusterMembers {
		if other.Cluster != first.Cluster { // it is unclear which cluster to join
			return Decision{waitsFor: differentStores(first, other)}, nil
		}
		// This machine may look new only because its disks are not mounted. Suspect that if it has empty folders on the
		// system disk, while another machine has dedicated disks. The operator can overrule this with a marker file.
		mayLackMounts := other.HasOwnDisks && !own.HasOwnDisks
		if mayLackMounts && own.isEmptyAndUnmarked() {
			return Decision{}, refusal(fmt.Sprintf("%s has empty folders on its system disk, unlike %s. Mount all "+
				"disks, then start again. To use the system disk, %s", own.Host, other.Host, howToMarkNew(own)))
		}
	}

	// A new machine gets the cluster's key files, such as the master keys for encryption, from the other machines.
	keyFiles := keysOf(clusterMembers)
	if keyFiles == nil { // they disagree about the keys, or none is ready to share them
		return Decision{waitsFor: cmp.Or(disputeOverKeys(clusterMembers), first.Host+" is starting")}, nil
	}

	// Finally, take over a cluster member's Role, which lists the hosts that run the oms. If one of those hosts is
	// gone, forMachine could pick a replacement from a list of candidates. That choice is not up to a new machine.
	var noCandidates []Greeting
	role, err := first.Role.forMachine(own, clusterMembers, noCandidates)
	if err != nil {
		return Decision{}, refusal(err.Error())
	}
	return Decision{Role: role, Keys: keyFiles}, nil
}

// keysOf chooses the key files that a machine without its own should adopt from the cluster members. It returns nil if
// none of them offers keys that can be trusted.
func keysOf(clusterMembers []Greeting) map[string][]byte {
	// Prefer a machine that serves S3, because it has first checked its master keys against the rest of the cluster.
	for _, machine := range clusterMembers {
		if machine.Keys != nil && machine.Serving {
			return machine.Keys
		}
	}

	// Any other machine has not passed that check, and may have been down while the keys were changed. So its keys are
	// trusted only if all machines agree.
	if disputeOverKeys(clusterMembers) != "" {
		return nil
	}
	for _, machine := range clusterMembers {
		if machine.Keys != nil {
			return machine.Keys
		}
	}
	return nil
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

// chooseFounder decides which machine creates the cluster: the one that already has data, or else the first one in the
// topology. It is called when all machines agree with this one, and none is in a cluster yet.
func chooseFounder(own Greeting, others []Greeting) (Decision, error) {
	all := slices.Concat(others, []Greeting{own})
	withData := slices.DeleteFunc(all, func(machine Greeting) bool { return !machine.hasData() })
	if len(withData) > 1 { // two stores cannot be merged
		return Decision{waitsFor: differentStores(withData[0], withData[1])}, nil
	}
	if len(withData) == 1 {
		return decisionForFounder(own, withData[0].Host), nil
	}

	// The cluster would begin empty. But a machine may have found a store in a folder that the command line does not
	// name, such as the parent of a named folder. The paths may then be mistyped, so that machine refuses to start, and
	// the others wait.
	if hasOverlookedStore(own) {
		return Decision{}, refusal(describeOverlookedStore(own))
	}
	for _, other := range others {
		if hasOverlookedStore(other) {
			return Decision{waitsFor: describeOverlookedStore(other)}, nil
		}
	}
	return decisionForFounder(own, own.Topology[0].Host), nil
}

// decisionForFounder tells this machine to create the cluster if it is founderHost, and otherwise to wait for that
// host.
func decisionForFounder(own Greeting, founderHost string) Decision {
	if own.Host != founderHost {
		return Decision{waitsFor: founderHost + " is preparing the metadata"}
	}
	return Decision{Role: nil} // a machine that may go on without a role in an existing cluster creates a new one
}

// hasOverlookedStore reports whether a machine has a store near its empty folders, which the operator may have meant.
func hasOverlookedStore(g Greeting) bool { return len(g.Nearby) > 0 && !g.MarkedNew }

func describeOverlookedStore(g Greeting) string {
	return fmt.Sprintf("%s has a store in %s, but the command line names only empty folders. To keep its objects, "+
		"put exactly its folders into the command line on every machine. To begin an empty store beside it, %s",
		g.Host, strings.Join(g.Nearby, " "), howToMarkNew(g))
}

// howToMarkNew says how an operator sets Greeting.MarkedNew.
func howToMarkNew(g Greeting) string {
	return fmt.Sprintf(`create an empty file "new" in %s on %s, and start that machine again`,
		g.Topology.Find(g.Host).Folders[0], g.Host)
}
