package machines

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// contradiction compares this machine's greeting with the reply of another machine. If the two cannot be in one
// cluster, it returns a message that tells the operator why, and what to do. Otherwise it returns "".
func contradiction(own Greeting, reply answer) string {
	dialledHost := reply.from.Host
	if errors.Is(reply.err, ozerr.AdminKeyRefused) {
		return fmt.Sprintf("%s and %s have different admin keys: set the same OZONE_ADMIN_KEY on every machine",
			own.Host, dialledHost)
	}
	if reply.err != nil {
		return "" // an unreachable machine contradicts nothing
	}
	other := reply.Greeting
	if own.isClusterMember() && !other.isClusterMember() {
		return "" // a new machine has to agree with the cluster, and not the reverse
	}

	bothHaveData := own.hasData() && other.hasData()
	switch {
	case other.Host != dialledHost:
		return fmt.Sprintf("the server at %s calls itself %s: name each machine once, and in the same way everywhere",
			dialledHost, other.Host)
	case bothHaveData && own.Cluster != other.Cluster:
		return differentStores(own, other)
	case own.Credentials != other.Credentials && !own.isClusterMember(): // members get a new password one at a time
		return fmt.Sprintf("%s and %s have different root credentials: set the same MINIO_ROOT_USER and "+
			"MINIO_ROOT_PASSWORD on every machine", own.Host, other.Host)
	case successorOf(own, other) != "": // the other machine says that this machine's om now runs on another host
		return fmt.Sprintf("%s was replaced by %s: keep its server off, or empty its folders to add it anew, "+
			"which destroys all data that the other machines have not rebuilt yet",
			own.Host, successorOf(own, other))
	case !shareMasterKeys(own, other):
		return differentMasterKeys(own, other)
	}
	if difference := topologyDifference(own, other); difference != "" {
		return fmt.Sprintf("only one of %s and %s has %s in its arguments: "+
			"use the same command line on every machine", own.Host, other.Host, difference)
	}
	return unexpectedFolders(own, other)
}

// runningMembers returns the answers of the machines that are members of a cluster.
func runningMembers(cluster string, answers []answer) (members []answer) {
	for _, a := range answers {
		isMember := a.Role != nil && a.Cluster == cluster
		if a.err == nil && isMember {
			members = append(members, a)
		}
	}
	return members
}

// checkMasterKeys returns an error if this machine must not begin to serve S3, because other cluster members have
// different master keys, and the machines could not read each other's encrypted objects.
//
// A machine that already serves S3 always prevails, because it goes on encrypting with its keys. Otherwise the machines
// vote, and this machine's keys need a majority.
func checkMasterKeys(own Greeting, answers []answer) error {
	agreeing := 1 // this machine
	var differing []Greeting
	for _, other := range runningMembers(own.Cluster, answers) {
		switch {
		case len(other.MasterKeys) == 0:
			continue // that machine takes its keys from another one, or gets its first key at its next start
		case own.HasNoMasterKeys:
			return fmt.Errorf("%s has no master key for encryption, but %s has: restart %[1]s with the same "+
				"OZONE_SSE_KEYS or ozone.s3g.sse.key.file. A file sse.key on the disks is copied by the restart",
				own.Host, other.Host)
		case shareMasterKeys(own, other.Greeting):
			agreeing++
		case other.Serving:
			return errors.New(differentMasterKeys(own, other.Greeting))
		default: // that machine has different keys, but is still starting
			differing = append(differing, other.Greeting)
		}
	}
	if agreeing > len(differing) {
		return nil
	}
	return errors.New(differentMasterKeys(own, differing[0]))
}

// hasOutvotedCredentials reports whether the cluster disagrees with this machine's root credentials. It does if at
// least half of the running members have other credentials. But the credentials are accepted if any member already
// serves S3 with them.
func hasOutvotedCredentials(own Greeting, answers []answer) bool {
	agreeing := 1 // this machine
	differing := 0
	for _, a := range runningMembers(own.Cluster, answers) {
		switch {
		case a.Credentials != own.Credentials:
			differing++
		case a.Serving:
			return false
		default:
			agreeing++
		}
	}
	return differing >= agreeing
}

// checkHTTPS keeps a machine that has lost its certificate, for example in a reinstallation, from serving plain HTTP in
// a cluster that uses HTTPS. Plain HTTP is allowed only if most running cluster members use it, counting this machine.
func checkHTTPS(own Greeting, answers []answer) error {
	if own.HTTPS {
		return nil // always allowed, so that an operator can turn HTTPS on one machine at a time
	}

	plainCount := 1 // this machine
	var httpsHosts []string
	for _, other := range runningMembers(own.Cluster, answers) {
		if other.HTTPS {
			httpsHosts = append(httpsHosts, other.Host)
		} else {
			plainCount++
		}
	}
	if plainCount > len(httpsHosts) {
		return nil
	}
	return fmt.Errorf("%s has no certificate, but %s serves HTTPS: give %[1]s a certificate and restart it "+
		"(docs/guides/https.md), or remove the certificates of the other machines too", own.Host, httpsHosts[0])
}

func shareMasterKeys(a, b Greeting) bool { return decrypts(a, b) && decrypts(b, a) }

func differentMasterKeys(a, b Greeting) string {
	return fmt.Sprintf("%s and %s have different master keys. On each machine that has missed a change, put the "+
		"new keys above the old ones in sse.key or MINIO_KMS_SECRET_KEY, and restart. Delete no key. "+
		"To begin a change, add the new key in second place (docs/guides/secrets.md)", a.Host, b.Host)
}

// decrypts reports whether one machine can read the objects that another machine encrypts.
func decrypts(reader, writer Greeting) bool {
	if len(reader.MasterKeys) == 0 || len(writer.MasterKeys) == 0 {
		return true // a machine without keys takes them from another one
	}
	return slices.Contains(reader.MasterKeys, writer.MasterKeys[0]) // a machine encrypts with its first key
}

func differentStores(a, b Greeting) string {
	return fmt.Sprintf("%s on %s and %s on %s have data of two stores, which cannot be merged: the first belongs to "+
		"%s, and the second to %s. If a wrong disk is mounted, mount the right one. Otherwise start each store with "+
		`its previous command line, see with "ozone admin status" which has your objects, and copy what you need `+
		"from the other before you empty its folders, which destroys the rest",
		a.Data, a.Host, b.Data, b.Host, kindOfStore(a), kindOfStore(b))
}

func kindOfStore(g Greeting) string {
	if g.Role == nil {
		return "a single server"
	}
	return "a cluster that began on " + g.Role.OMs[0].Host // the founder's om is listed first
}

// topologyDifference compares the topologies of two machines: the machines and folders that their command lines list.
// If the two are incompatible, it returns a machine or a folder that only one of them lists. Otherwise it returns "".
func topologyDifference(own, other Greeting) string {
	if !other.isClusterMember() {
		// To create a cluster, the command lines must be equal, down to the folder of each disk.
		onlyInOwn := own.Topology.diskMissingFrom(other.Topology)
		onlyInOther := other.Topology.diskMissingFrom(own.Topology)
		return cmp.Or(onlyInOwn, onlyInOther)
	}

	// In an existing cluster, each machine manages its own disks, so folders are not compared. Machines are added or
	// removed by a rolling restart, during which one list contains the other. So the lists conflict only if each has a
	// machine that the other lacks.
	onlyInOwn := own.Topology.machineMissingFrom(other.Topology)
	onlyInOther := other.Topology.machineMissingFrom(own.Topology)
	if onlyInOwn != "" && onlyInOther != "" {
		return onlyInOwn
	}
	return ""
}

// unexpectedFolders returns a message for the operator if this machine's folders seem to be mistyped, and "" otherwise.
//
// With mistyped folders, a machine finds none of its data, and would join the cluster as if all its disks were new. But
// every command line lists the folders of all machines, so the greeting of another machine can reveal the mistake.
func unexpectedFolders(own, other Greeting) string {
	selfInOwnView := own.Topology.Find(own.Host)
	selfInOthersView := other.Topology.Find(own.Host)
	if !own.isEmptyAndUnmarked() {
		return "" // the folders have data, or the operator has confirmed that they are new
	}
	if selfInOthersView == nil {
		return "" // the other machine does not know this one yet
	}

	for _, folder := range selfInOwnView.Folders {
		if slices.Contains(selfInOthersView.Folders, folder) {
			return "" // only entirely different folders are suspicious
		}
	}
	return fmt.Sprintf("%s has only empty folders, but %s knows it with %s. If the command line is mistyped, "+
		"correct it. To replace the machine by one with other folders, %s",
		own.Host, other.Host, strings.Join(selfInOthersView.Folders, " "), howToMarkNew(own))
}
