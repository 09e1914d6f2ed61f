package root

import (
	"regexp"
	"strings"
	"testing"
)

func TestAdviceAgainstAPublicACLOpensNothingElse(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	thief, w := a.loot[0], a.operator()
	a.need(a.send(a.root, "PUT /plain", ""))
	a.need(a.send(a.root, "PUT /plain?publicAccessBlock", "<PublicAccessBlockConfiguration>"+
		"<RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>"))
	a.need(a.send(a.root, "PUT /plain/secret", "secret"))
	w.ozone("sh snapshot create /s3v/plain before", "", 0)
	a.need(a.send(thief, "PUT /plain/secret?acl", "", "X-Amz-Acl", "public-read"))
	a.need(a.send(thief, "DELETE /plain/secret", ""))

	preview := w.ozone("undo plain --at before --dry-run", "", 0, "To keep them private")
	a.aws(strings.Fields(regexp.MustCompile("s3api .*").FindString(preview)))
	block := a.need(a.send(a.root, "GET /plain?publicAccessBlock", ""))
	a.wantElements(block, "IgnorePublicAcls", "true")
	a.wantElements(block, "RestrictPublicBuckets", "true")
}
