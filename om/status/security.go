package status

import (
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func lostSecrets(f *Facts) *ompb.Problem {
	return warning("secrets-unreadable", plural(len(f.Unreadable), "access key")+" without a usable secret",
		"The secrets were encrypted with a secret.key that the metadata server no longer has, "+
			"so requests with these access keys fail.",
		"Put the old key back, as a further line of secret.key, and restart. If the key is lost, "+
			"give the users new secrets: ozone s3 revokesecret -u NAME, then ozone s3 getsecret -u NAME. "+
			"Replace access keys of IAM users.", f.Unreadable)
}

// lackingKeys names missing master keys before a request fails. The gateways report the keys of failed requests.
func lackingKeys(f *Facts) *ompb.Problem {
	if len(f.LackingKeys) == 0 {
		return nil
	}
	return problem("encryption-keys-missing", ompb.Problem_ERROR, "Keys of encrypted objects are missing",
		"Objects that are encrypted with these keys cannot be read.",
		"Find a copy of the old key file, such as sse.key.removed-* in the data folder, and add its lines below "+
			"those of the present one (sse.key in each data folder, or ozone.s3g.sse.key.file). "+
			"Then restart the gateways.", f.LackingKeys)
}

// differingRoots tells root passwords apart by the time at which each was new to the store.
func differingRoots(f *Facts) *ompb.Problem {
	type credentials struct {
		name  string
		since int64
	}
	var items []string
	inUse := map[credentials]bool{}
	for _, g := range f.Gateways {
		if g.RootName == "" { // it has no root, or is of a release that does not tell
			continue
		}
		inUse[credentials{g.RootName, g.RootPasswordNs}] = true
		password := "the first password"
		if g.RootPasswordNs != 0 {
			password = "a password that was new " + f.relative(time.Unix(0, g.RootPasswordNs))
		}
		items = append(items, fmt.Sprintf("gateway %s: %s, with %s", g.Title(), g.RootName, password))
	}
	if len(inUse) < 2 {
		return nil
	}
	return warning("root-credentials-differ", "The gateways have different root credentials",
		"Each gateway accepts only its own, so some requests of root fail, and an old password still works.",
		"Give all gateways the same MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, or the same settings mini.s3g.root.*, "+
			"and restart the changed ones one at a time.", items)
}

func openMode(f *Facts) *ompb.Problem {
	if f.OpenTo == "" {
		return nil
	}
	return problem("open-mode", ompb.Problem_WARNING,
		"Anyone can use this store", "It is in open mode, and other machines may be able to reach it. "+
			"Any access key can read and delete everything.",
		"Set ozone.security.enabled to true on all servers, and restart them. "+
			"Or, if only people you trust can reach the ports, set it to false, which ends this warning.",
		[]string{"metadata server at " + f.OpenTo})
}

func unpatchedBuild() *ompb.Problem {
	return problem("unpatched-build", ompb.Problem_WARNING, "This build is only for tests",
		"The metadata server lacks our patch of badger, so a disk error can hide objects unnoticed.",
		`Build the programs with "make", or use a release.`, nil)
}
