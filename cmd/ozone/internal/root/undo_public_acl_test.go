package root

import "testing"

func TestUndoDoesNotPublishWhatAThiefHasOpened(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	thief, w := a.loot[0], a.operator()
	a.need(a.send(a.root, "PUT /plain", ""))
	a.need(a.send(a.root, "PUT /plain/secret", "secret"))
	a.need(a.send(a.root, "PUT /plain/logo", "logo", "X-Amz-Acl", "public-read"))
	w.ozone("sh snapshot create /s3v/plain before", "", 0)
	a.need(a.send(thief, "PUT /plain/secret?acl", "", "X-Amz-Acl", "public-read"))
	a.need(a.send(thief, "DELETE /plain/secret", ""))
	a.need(a.send(thief, "DELETE /plain/logo", ""))

	w.ozone("undo plain --at before --exact -y", "", 0, "Restored 2 keys")
	a.need(a.send(a.root, "GET /plain/secret", ""))
	a.need(a.send(signer{}, "GET /plain/logo", ""))
	_, public := a.send(signer{}, "GET /plain/secret", "")
	a.need("the secret is public", !public)
}

func TestUndoLiftsNoProtectionAgainstPublicACLs(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	w := a.operator()
	blockOnly := func(name string) {
		a.need(a.send(a.root, "PUT /plain?publicAccessBlock",
			"<PublicAccessBlockConfiguration><"+name+">true</"+name+"></PublicAccessBlockConfiguration>"))
	}
	a.need(a.send(a.root, "PUT /plain", ""))
	a.need(a.send(a.root, "PUT /plain/secret", "secret", "X-Amz-Acl", "public-read"))
	w.ozone("sh snapshot create /s3v/plain open", "", 0)
	blockOnly("RestrictPublicBuckets")
	w.ozone("sh snapshot create /s3v/plain restricted", "", 0)
	blockOnly("IgnorePublicAcls")
	for _, at := range []string{"open", "restricted"} {
		w.ozone("undo plain --settings --exact -y --at "+at, "", 0, "stays", "put-public-access-block")
		_, public := a.send(signer{}, "GET /plain/secret", "")
		a.need("the object is public again", !public)
	}
	a.wantElements(a.need(a.send(a.root, "GET /plain?publicAccessBlock", "")), "RestrictPublicBuckets", "true")

	a.need(a.send(a.root, "PUT /plain?ownershipControls",
		"<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>"))
	w.ozone("undo plain --settings --exact -y --at open", "", 0, "put-bucket-ownership-controls")
	a.wantElements(a.need(a.send(a.root, "GET /plain?ownershipControls", "")), "ObjectOwnership", "BucketOwnerEnforced")
}
