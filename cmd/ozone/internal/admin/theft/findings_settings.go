package theft

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/blame"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// removesEarlierRules warns that the thief may have extended a document or a statement of the owner.
const removesEarlierRules = `; the command also removes what is left of the earlier value, which "ozone undo" with ` +
	"--at and --settings can restore instead"

// settingFinding never returns a command that brings back a grant or a lifecycle rule: the application may have removed
// those for a good reason.
func (s *bucketSearch) settingFinding(open *ompb.OpenSetting) Finding {
	if len(open.Items.Added) == 0 {
		return toCheck("%s: removed or reduced", open.Name)
	}
	text := "changed " + open.Name
	if open.Name == bucketsetting.ACL || open.Name == bucketsetting.Targets {
		text += ", with " + strings.Join(open.Items.Added, ", ")
	}
	if len(open.Before.GetProperty().GetDocument().GetContent()) > 0 {
		text += removesEarlierRules
	}
	if commands := s.closeAccess(open); commands != nil {
		return finding(Access, text, commands...)
	}
	return finding(Harm, text, s.endHarm(open)...)
}

// policyFinding has the command that removes the thief's statements. Of the lost statements, only denials come back.
func (s *bucketSearch) policyFinding(open *ompb.OpenSetting) Finding {
	lostDenials := denialsAmong(open.Items.Removed)
	if len(open.Items.Added)+len(lostDenials) == 0 {
		return toCheck("the policy allows less; removed: %s", open.Items.Removed)
	}
	text := fmt.Sprintf("the policy has the statements %s in place of %s", open.Items.Added, open.Items.Removed)
	if len(open.Items.Added) > 0 && len(open.Items.Removed) > len(lostDenials) {
		text += removesEarlierRules
	}
	rest := slices.Concat(open.Items.Others, lostDenials)
	if len(rest) == 0 {
		return finding(Access, text, s.aws("delete-bucket-policy"))
	}
	present := string(open.Present.GetProperty().GetDocument().GetContent())
	return finding(Access, text, s.aws("put-bucket-policy", "policy", blame.WithStatements(present, rest)))
}

func denialsAmong(statements []string) []string {
	return slices.DeleteFunc(slices.Clone(statements), func(one string) bool { return blame.Effect(one) != "Deny" })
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
			commands = append(commands, "ozone replicate rm "+cli.ShellWord(s.name)+" "+cli.ShellWord(url))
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

// endHarm returns the commands for a setting that decides how objects are kept, or nil if the change is harmless.
func (s *bucketSearch) endHarm(open *ompb.OpenSetting) []string {
	one := func(operation string, flags ...string) []string { return []string{s.aws(operation, flags...)} }
	before, present := open.Before.GetProperty(), open.Present.GetProperty()
	switch name := open.Name; {
	case name == "lifecycle":
		return one("delete-bucket-lifecycle")
	case name == bucketsetting.Versioning && before.GetVersioning() == "Enabled":
		return one("put-bucket-versioning", "versioning-configuration", "Status=Enabled")
	case name == bucketsetting.ObjectLock && before.GetObjectLock().GetMode()+present.GetObjectLock().GetMode() != "":
		return one("put-object-lock-configuration", "object-lock-configuration", lockOption(before.GetObjectLock()))
	case name == bucketsetting.Encryption && before.GetEncryption().GetAlgorithm() != "":
		return one("put-bucket-encryption", "server-side-encryption-configuration",
			encryptionOption(before.GetEncryption()))
	case name == bucketsetting.Quota:
		return s.setQuota(open.Before.GetQuota())
	case name == bucketsetting.Redundancy:
		earlier, program := before.GetReplicationConfig(), "ozone sh bucket set-replication-config "+s.path
		switch earlier.GetScheme() {
		case "":
			return []string{command(program, "replication", "default")}
		case "none":
			return []string{command(program, "replication", earlier.Replication)}
		}
		return []string{command(program, "type", "EC", "replication", earlier.Scheme)}
	}
	return nil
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
