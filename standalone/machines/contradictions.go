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
	switch {
	case errors.Is(a.err, ozerr.AdminKeyRefused):
		return fmt.Sprintf("%s and %s have different admin keys: set the same OZONE_ADMIN_KEY on every machine",
			own.Host, a.from.Host)
	case a.err != nil, own.Role != nil && a.Role == nil: // a newcomer has to agree with a member, and not the reverse
		return ""
	case a.Host != a.from.Host:
		return fmt.Sprintf("the server at %s calls itself %s: name each machine once, and in the same way everywhere",
			a.from.Host, a.Host)
	case own.Data != "" && a.Data != "" && own.Cluster != a.Cluster:
		return differentStores(own, a.Greeting)
	case own.Credentials != a.Credentials && (own.Role == nil || own.Credentials == ""):
		// Members get a new password one after the other, but none falls back to the default by mistake.
		return fmt.Sprintf("%s and %s have different root credentials: set the same MINIO_ROOT_USER and "+
			"MINIO_ROOT_PASSWORD on every machine", own.Host, a.Host)
	case successorOf(own, a.Greeting) != "":
		return fmt.Sprintf("%s was replaced by %s: keep its server off, or empty its folders to add it anew",
			own.Host, successorOf(own, a.Greeting))
	case !shareMasterKeys(own, a.Greeting):
		return differentMasterKeys(own, a.Greeting)
	}
	if what := lineDifference(own, a.Greeting); what != "" {
		return fmt.Sprintf("only one of %s and %s has %s in its line: use the same line on every machine",
			own.Host, a.Host, what)
	}
	return unexpectedFolders(own, a.Greeting)
}

// checkMasterKeys returns an error unless more than half of the running members, this machine included, share its keys.
// A member that serves S3 cannot be outvoted, because that member goes on encrypting with its own keys.
func checkMasterKeys(own Greeting, answers []answer) error {
	agreeing := 1
	var differing []Greeting
	for _, a := range answers {
		switch {
		case a.err != nil || a.Role == nil || a.Cluster != own.Cluster || len(a.MasterKeys) == 0:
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

func hasOutvotedCredentials(own Greeting, answers []answer) bool {
	agreeing := 1
	differing := 0
	for _, a := range answers {
		switch {
		case a.err != nil || a.Role == nil || a.Cluster != own.Cluster:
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

// checkHTTPS returns an error if this machine has no certificate, although at least half of the running members have
// one. So a rolling restart can turn HTTPS on, but a reinstalled machine does not fall back to plain HTTP.
func checkHTTPS(own Greeting, answers []answer) error {
	plain := 1
	var secure []string
	for _, a := range answers {
		switch {
		case a.err != nil || a.Role == nil || a.Cluster != own.Cluster:
		case a.HTTPS:
			secure = append(secure, a.Host)
		default:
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
	return len(reader.MasterKeys) == 0 || len(writer.MasterKeys) == 0 ||
		slices.Contains(reader.MasterKeys, writer.MasterKeys[0])
}

func differentStores(a, b Greeting) string {
	return fmt.Sprintf("%s on %s and %s on %s have data of two stores, which cannot be merged: the first belongs to "+
		"%s, and the second to %s. If a wrong disk is mounted, mount the right one. Otherwise start each store with "+
		`its previous line, see with "ozone admin status" which has your objects, and copy what you need from the `+
		"other before you empty its folders", a.Data, a.Host, b.Data, b.Host, kindOfStore(a), kindOfStore(b))
}

func kindOfStore(g Greeting) string {
	if g.Role == nil {
		return "a single server"
	}
	return "a cluster that began on " + g.Role.OMs[0].Host
}

// lineDifference returns a machine or a folder about which two lines contradict each other, or "". The lines that found
// a cluster are equal. Later, machines are added or removed by a rolling restart, and every machine changes its disks.
func lineDifference(own, other Greeting) string {
	if other.Role == nil {
		return cmp.Or(own.Line.diskBeyond(other.Line), other.Line.diskBeyond(own.Line))
	}
	if added := own.Line.machineBeyond(other.Line); added != "" && other.Line.machineBeyond(own.Line) != "" {
		return added
	}
	return ""
}

// unexpectedFolders objects to an empty machine that a member knows with other folders, because with mistyped folders a
// member would pass for its own empty replacement. It returns "" if the operator has confirmed the new folders.
func unexpectedFolders(own, other Greeting) string {
	folders, expected := own.Line.Find(own.Host).Folders, other.Line.Find(own.Host)
	isExpected := func(folder string) bool { return slices.Contains(expected.Folders, folder) }
	if own.Data != "" || own.MarkedNew || expected == nil || slices.ContainsFunc(folders, isExpected) {
		return ""
	}
	return fmt.Sprintf("%s has only empty folders, but %s knows it with %s. If the line is mistyped, correct it. "+
		"To replace the machine by one with other folders, %s",
		own.Host, other.Host, strings.Join(expected.Folders, " "), howToMarkNew(own))
}
