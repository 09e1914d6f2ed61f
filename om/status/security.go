package status

import "github.com/mini-ozone/mini-ozone/proto/ompb"

func lostSecrets(f *Facts) *ompb.Problem {
	return warning("secrets-unreadable", plural(len(f.Unreadable), "access key")+" without a usable secret",
		"The secrets were encrypted with a secret.key that the metadata server no longer has, "+
			"so requests with these access keys fail.",
		"Give the users new secrets: ozone s3 revokesecret -u NAME, then ozone s3 getsecret -u NAME. "+
			"Replace access keys of IAM users.", f.Unreadable)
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
