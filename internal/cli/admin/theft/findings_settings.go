package theft

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/blame"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// settingFindings never returns a command that brings back a grant, an "Allow" or a lifecycle rule: the application
// may have removed those for a good reason.
func (s *bucketSearch) settingFindings(open *ompb.OpenSetting) []Finding {
	if open.Name == "policy" {
		return s.policyFindings(open)
	} else if len(open.Items.Added) == 0 {
		return []Finding{toCheck("%s: removed or reduced", open.Name)}
	}
	text := "changed " + open.Name
	if open.Name == bucketsetting.ACL || open.Name == bucketsetting.Targets {
		text += ", with " + strings.Join(open.Items.Added, ", ")
	}
	if commands := s.closeAccess(open); commands != nil {
		return []Finding{closable(Access, text, commands...)}
	}
	if open.Name == bucketsetting.Quota {
		return []Finding{closable(Harm, text, s.setQuota(open.Before.GetQuota())...)}
	}
	if command := s.endHarm(open); command != "" {
		return []Finding{closable(Harm, text, command)}
	}
	return []Finding{toCheck("%s", text)}
}

func (s *bucketSearch) policyFindings(open *ompb.OpenSetting) (found []Finding) {
	only := func(effect string, all []string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(one string) bool { return blame.Effect(one) != effect })
	}
	newAllows, lostAllows := only("Allow", open.Items.Added), only("Allow", open.Items.Removed)
	newDenials, lostDenials := only("Deny", open.Items.Added), only("Deny", open.Items.Removed)
	if len(newAllows)+len(lostDenials) > 0 {
		rest := slices.Concat(open.Items.Others, lostDenials)
		if len(lostDenials) == 0 { // otherwise the new ones may be weakened forms, with the same ids
			rest = append(rest, newDenials...)
		}
		command := s.aws("delete-bucket-policy")
		if present := open.Present.GetProperty().GetDocument().GetContent(); len(rest) > 0 {
			command = s.aws("put-bucket-policy", "policy", blame.WithStatements(string(present), rest))
		}
		found = append(found, closable(Access, "the policy allows more"+difference(newAllows, lostDenials), command))
	}
	if len(newDenials)+len(lostAllows) > 0 {
		found = append(found, toCheck("the policy allows less%s", difference(newDenials, lostAllows)))
	}
	return found
}

func difference(added, removed []string) (text string) {
	if len(added) > 0 {
		text += "; added: " + strings.Join(added, " ")
	}
	if len(removed) > 0 {
		text += "; removed: " + strings.Join(removed, " ")
	}
	return text
}

// closeAccess returns the commands for a setting that can give access or send data elsewhere, and otherwise nil.
func (s *bucketSearch) closeAccess(open *ompb.OpenSetting) (commands []string) {
	before, present := open.Before.GetProperty(), open.Present.GetProperty()
	switch open.Name {
	case "cors", "website", "tagging", bucketsetting.Rules:
		return []string{s.aws("delete-bucket-" + bucketsetting.Named(open.Name).Query)}
	case "notification":
		return []string{s.aws("put-bucket-notification-configuration", "notification-configuration", "{}")}
	case "logging":
		return []string{s.aws("put-bucket-logging", "bucket-logging-status", "{}")}
	case bucketsetting.ACL:
		return []string{s.aws("put-bucket-acl", "acl", "private")}
	case bucketsetting.Ownership:
		if before.GetObjectOwnership() == "BucketOwnerEnforced" {
			return s.disableACLs()
		}
	case bucketsetting.PublicAccessBlock:
		now := present.GetPublicAccessBlock()
		if both := blockingBoth(before.GetPublicAccessBlock(), now); both != blockingBoth(now, now) {
			return []string{s.aws("put-public-access-block", "public-access-block-configuration", both)}
		}
	case bucketsetting.Targets:
		for _, url := range open.Items.Added {
			commands = append(commands, "ozone replicate rm "+word(s.name)+" "+word(url))
		}
	}
	return commands
}

func blockingBoth(a, b *ompb.PublicAccessBlock) string {
	return fmt.Sprintf("BlockPublicAcls=%t,IgnorePublicAcls=%t,BlockPublicPolicy=%t,RestrictPublicBuckets=%t",
		a.GetBlockPublicAcls() || b.GetBlockPublicAcls(), a.GetIgnorePublicAcls() || b.GetIgnorePublicAcls(),
		a.GetBlockPublicPolicy() || b.GetBlockPublicPolicy(),
		a.GetRestrictPublicBuckets() || b.GetRestrictPublicBuckets())
}

// endHarm returns the command for a setting that decides how objects are kept, or "" if the change is harmless.
func (s *bucketSearch) endHarm(open *ompb.OpenSetting) string {
	before, present := open.Before.GetProperty(), open.Present.GetProperty()
	switch name := open.Name; {
	case name == "lifecycle":
		return s.aws("delete-bucket-lifecycle")
	case name == bucketsetting.Versioning && before.GetVersioning() == "Enabled":
		return s.aws("put-bucket-versioning", "versioning-configuration", "Status=Enabled")
	case name == bucketsetting.ObjectLock && before.GetObjectLock().GetMode()+present.GetObjectLock().GetMode() != "":
		return s.aws("put-object-lock-configuration", "object-lock-configuration", lockOption(before.GetObjectLock()))
	case name == bucketsetting.Encryption && before.GetEncryption().GetAlgorithm() != "":
		return s.aws("put-bucket-encryption", "server-side-encryption-configuration",
			encryptionOption(before.GetEncryption()))
	case name == bucketsetting.Redundancy:
		earlier, program := before.GetReplicationConfig(), "ozone sh bucket set-replication-config "+s.path
		switch earlier.GetScheme() {
		case "":
			return command(program, "replication", "default")
		case "none":
			return command(program, "replication", earlier.Replication)
		}
		return command(program, "type", "EC", "replication", earlier.Scheme)
	}
	return ""
}

func (s *bucketSearch) setQuota(to *ompb.SetQuota) []string {
	commands := []string{"ozone sh bucket clrquota " + s.path}
	var limits []string
	if to.GetBytes() > 0 {
		limits = append(limits, "space-quota", fmt.Sprint(to.GetBytes()))
	}
	if to.GetObjects() > 0 {
		limits = append(limits, "namespace-quota", fmt.Sprint(to.GetObjects()))
	}
	if limits != nil {
		commands = append(commands, command("ozone sh bucket setquota "+s.path, limits...))
	}
	return commands
}

func lockOption(lock *ompb.ObjectLock) string {
	const enabled = "ObjectLockEnabled=Enabled"
	switch {
	case lock.GetMode() == "":
		return enabled
	case lock.Years > 0:
		return fmt.Sprintf("%s,Rule={DefaultRetention={Mode=%s,Years=%d}}", enabled, lock.Mode, lock.Years)
	}
	return fmt.Sprintf("%s,Rule={DefaultRetention={Mode=%s,Days=%d}}", enabled, lock.Mode, lock.Days)
}

func encryptionOption(e *ompb.DefaultEncryption) string {
	byDefault := map[string]string{"SSEAlgorithm": e.Algorithm}
	if e.KeyId != "" {
		byDefault["KMSMasterKeyID"] = e.KeyId
	}
	rule := map[string]any{"ApplyServerSideEncryptionByDefault": byDefault}
	if e.BlockCustomerKeys {
		rule["BlockedEncryptionTypes"] = map[string][]string{"EncryptionType": {"SSE-C"}}
	}
	return `{"Rules":[` + string(encode(rule)) + "]}"
}
