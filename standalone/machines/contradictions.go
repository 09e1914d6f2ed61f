package machines

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// contradiction says why another machine cannot be in one cluster with this one, and what to do. It returns "" if the
// other machine agrees or is silent.
func contradiction(own Greeting, a answer) string {
	bothHaveData := own.Data != "" && a.Data != ""
	// Cluster members get a new password one after the other, but none may fall back to the default by mistake.
	mayBeChangingPassword := own.Role != nil && own.Credentials != ""
	switch {
	case errors.Is(a.err, ozerr.AdminKeyRefused):
		return fmt.Sprintf("%s and %s have different admin keys: set the same OZONE_ADMIN_KEY on every machine",
			own.Host, a.from.Host)
	case a.err != nil:
		return ""
	case own.Role != nil && a.Role == nil: // a newcomer has to agree with a cluster member, and not the reverse
		return ""
	case a.Host != a.from.Host:
		return fmt.Sprintf("the server at %s calls itself %s: name each machine once, and in the same way everywhere",
			a.from.Host, a.Host)
	case bothHaveData && own.Cluster != a.Cluster:
		return differentStores(own, a.Greeting)
	case own.Credentials != a.Credentials && !mayBeChangingPassword:
		return fmt.Sprintf("%s and %s have different root credentials: set the same MINIO_ROOT_USER and "+
			"MINIO_ROOT_PASSWORD on every machine", own.Host, a.Host)
	case successorOf(own, a.Greeting) != "":
		return fmt.Sprintf("%s was replaced by %s: keep its server off, or empty its folders to add it anew",
			own.Host, successorOf(own, a.Greeting))
	case !shareMasterKeys(own, a.Greeting):
		return differentMasterKeys(own, a.Greeting)
	}
	if what := topologyDifference(own, a.Greeting); what != "" {
		return fmt.Sprintf("only one of %s and %s has %s in its arguments: "+
			"use the same command line on every machine", own.Host, a.Host, what)
	}
	return unexpectedFolders(own, a.Greeting)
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

// checkMasterKeys returns an error if this machine's master keys differ from those of at least half of the running
// cluster members, itself included. One differing member is enough if it serves S3, because it goes on encrypting with
// its keys.
func checkMasterKeys(own Greeting, answers []answer) error {
	agreeing := 1 // this machine
	var differing []Greeting
	for _, a := range runningMembers(own.Cluster, answers) {
		switch {
		case len(a.MasterKeys) == 0:
			continue // that machine takes its keys from another one
		case shareMasterKeys(own, a.Greeting):
			agreeing++
		case a.Serving:
			return errors.New(differentMasterKeys(own, a.Greeting))
		default:
			differing = append(differing, a.Greeting)
		}
	}
	if len(differing) >= agreeing {
		return errors.New(differentMasterKeys(own, differing[0]))
	}
	return nil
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

// checkHTTPS returns an error if this machine has no certificate, although at least half of the running cluster members
// have one. So a rolling restart can turn HTTPS on, but a reinstalled machine does not fall back to plain HTTP.
func checkHTTPS(own Greeting, answers []answer) error {
	plain := 1 // this machine
	var secure []string
	for _, a := range runningMembers(own.Cluster, answers) {
		if a.HTTPS {
			secure = append(secure, a.Host)
		} else {
			plain++
		}
	}
	if own.HTTPS || len(secure) < plain {
		return nil
	}
	return fmt.Errorf("%s has no certificate, but %s serves HTTPS: give %[1]s a certificate and restart it "+
		"(docs/guides/https.md), or remove the certificates of the other machines too", own.Host, secure[0])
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
	return slices.Contains(reader.MasterKeys, writer.MasterKeys[0])
}

func differentStores(a, b Greeting) string {
	return fmt.Sprintf("%s on %s and %s on %s have data of two stores, which cannot be merged: the first belongs to "+
		"%s, and the second to %s. If a wrong disk is mounted, mount the right one. Otherwise start each store with "+
		`its previous command line, see with "ozone admin status" which has your objects, and copy what you need `+
		"from the other before you empty its folders", a.Data, a.Host, b.Data, b.Host, kindOfStore(a), kindOfStore(b))
}

func kindOfStore(g Greeting) string {
	if g.Role == nil {
		return "a single server"
	}
	return "a cluster that began on " + g.Role.OMs[0].Host
}

// topologyDifference returns a machine or a folder about which two topologies contradict each other, or "". The
// topologies that found a cluster are equal. Later, machines are added or removed by a rolling restart, and every
// machine changes its disks.
func topologyDifference(own, other Greeting) string {
	if other.Role == nil { // the other machine is in no cluster yet, so even the folders must agree
		return cmp.Or(own.Topology.diskBeyond(other.Topology), other.Topology.diskBeyond(own.Topology))
	}
	// During a rolling restart, one list of machines contains the other. So object only if each has an extra machine.
	added := own.Topology.machineBeyond(other.Topology)
	lacking := other.Topology.machineBeyond(own.Topology)
	if added != "" && lacking != "" {
		return added
	}
	return ""
}

// unexpectedFolders guards against mistyped folders, with which a cluster member would pass for its own empty
// replacement. It returns an objection if this machine is empty, and the other machine expects entirely different
// folders here. The result is "" if the operator has marked the folders as new.
func unexpectedFolders(own, other Greeting) string {
	folders := own.Topology.Find(own.Host).Folders
	expected := other.Topology.Find(own.Host)
	if !own.isEmptyAndUnmarked() || expected == nil {
		return ""
	}
	isExpected := func(folder string) bool { return slices.Contains(expected.Folders, folder) }
	if slices.ContainsFunc(folders, isExpected) {
		return ""
	}
	return fmt.Sprintf("%s has only empty folders, but %s knows it with %s. If the command line is mistyped, "+
		"correct it. To replace the machine by one with other folders, %s",
		own.Host, other.Host, strings.Join(expected.Folders, " "), howToMarkNew(own))
}
