package state

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Limits of IAM documents.
const (
	maxIAMName      = 600       // bytes
	maxIAMContent   = 128 << 10 // bytes
	maxIAMChanges   = 100       // documents in one request
	maxAccessKeys   = 1000      // of a user; AWS's API allows fewer
	maxIAMDeletions = 200       // deletions in the head row
	iamPageBytes    = 512 << 10 // bytes of documents in a response
)

// userDocumentPrefix is the start of the names of users' documents.
const userDocumentPrefix = "user/"

// changeIAM stores and deletes IAM documents, provided that IAM is still at the version that the sender has read. A
// document without content stands for a deletion.
func (c *call) changeIAM(r *ompb.ChangeIAM) (*ompb.Response, error) {
	if head := table.IAMHead.GetOrEmpty(c.tx, nil); head.Version != r.IfVersion {
		return nil, ozerr.New(ozerr.PreconditionFailed, "IAM is at version %d, not %d", head.Version, r.IfVersion)
	}
	documents := proto.CloneOf(r).Documents // cloned, because they are modified below
	if err := c.checkIAM(documents); err != nil {
		return nil, err
	}

	// Gateways send the secret of an access key only if the secret is new. The history relies on that to tell which
	// secrets are new, so it must see the documents before the unchanged secrets are filled in.
	c.recordInIAMHistory(documents...)
	c.fillInStoredSecrets(documents)

	// Deletions come first, so that a renamed user's new document can take over the access keys of the old one.
	head := c.raiseIAMVersion()
	for _, document := range documents {
		if isDeletion := len(document.Content) == 0; isDeletion {
			c.deleteIAM(head, document.Name)
			if user := userOfDocument(c.tx, document.Name); user != nil {
				c.removeUser(user)
			}
		}
	}
	for _, document := range documents {
		if len(document.Content) > 0 {
			c.putIAM(head, document)
		}
	}
	return &ompb.Response{Result: &ompb.Response_Iam{Iam: &ompb.IAMState{Version: head.Version}}}, nil
}

// ChangesOnlyRights reports whether a request only changes what existing identities may do, without creating anything.
// That is true of revoking a user's secret, and of an IAM change that adds neither an entity nor an access key. Such
// requests may use the reserve of a full metadata disk.
func ChangesOnlyRights(tx *table.Txn, req *ompb.Request) bool {
	if setUser := req.GetSetUser(); setUser != nil {
		return revokesSecretOfExistingUser(tx, setUser)
	}
	change := req.GetChangeIam()
	if change == nil {
		return false
	}
	return !slices.ContainsFunc(change.Documents, func(document *ompb.IAMDocument) bool {
		return addsEntityOrAccessKey(tx, document)
	})
}

// addsEntityOrAccessKey reports whether storing the document would create an IAM entity, such as a user or a policy, or
// increase a user's number of access keys.
func addsEntityOrAccessKey(tx *table.Txn, document *ompb.IAMDocument) bool {
	old := table.IAM.Get(tx, []byte(document.GetName()))
	// Users have a table of their own, and need not have a document. So also look there for the user that the
	// document's name ("user/alice") refers to.
	user := userOfDocument(tx, document.GetName())
	entityExists := old != nil || user != nil

	isDeletion := len(document.GetContent()) == 0
	addsEntity := !entityExists && !isDeletion
	return addsEntity || len(document.GetKeys()) > len(old.GetKeys())
}

// raiseIAMVersion increases the version of IAM, and returns the head, which the transaction stores when it commits.
// Versions are times, so a restored backup does not reuse versions that gateways have seen.
func (c *call) raiseIAMVersion() *ompb.IAMHead {
	head := table.IAMHead.GetOrEmpty(c.tx, nil)
	head.Version = max(head.Version+1, uint64(max(c.now(), 0)))
	table.IAMHead.Put(c.tx, nil, head)
	return head
}

// checkIAM returns an error if the documents cannot be stored.
func (c *call) checkIAM(documents []*ompb.IAMDocument) error {
	if len(documents) > maxIAMChanges {
		return ozerr.New(ozerr.InvalidArgument, "%d IAM documents in one request, at most %d",
			len(documents), maxIAMChanges)
	}
	changed := map[string]bool{}
	for _, d := range documents {
		kind, name, ok := strings.Cut(d.GetName(), "/")
		isOfUser := kind+"/" == userDocumentPrefix
		isDeletion := len(d.GetContent()) == 0
		mayHaveKeys := isOfUser && !isDeletion
		switch {
		case !ok, kind == "", name == "", len(d.Name) > maxIAMName, !validText(d.Name):
			return ozerr.New(ozerr.InvalidArgument, "%.40q is not the name of an IAM document", d.GetName())
		case isOfUser && !validIAMName(name),
			isOfUser && looksLikeAccountOrCanonicalID(name):
			return ozerr.New(ozerr.InvalidArgument, "%.40q is not a user name", name)
		case len(d.Content) > maxIAMContent:
			return ozerr.New(ozerr.InvalidArgument, "an IAM document of %d bytes, at most %d",
				len(d.Content), maxIAMContent)
		case changed[d.Name]:
			return ozerr.New(ozerr.InvalidArgument, "%s is in the request twice", d.Name)
		case len(d.Keys) > maxAccessKeys, len(d.Keys) > 0 && !mayHaveKeys:
			return ozerr.New(ozerr.InvalidArgument, "%s cannot have %d access keys", d.Name, len(d.Keys))
		}
		changed[d.Name] = true
	}
	return c.checkAccessKeys(documents, changed)
}

// checkAccessKeys returns an error if an access key in the documents is invalid, or would not be unique once they are
// stored. documentNames is the set of the documents' names.
func (c *call) checkAccessKeys(documents []*ompb.IAMDocument, documentNames map[string]bool) error {
	seen := map[string]bool{}
	for _, document := range documents {
		for _, key := range document.Keys {
			id := key.GetId()
			isDuplicate := c.accessKeyStaysTaken(id, documentNames) || seen[id]
			isValid := validIAMName(id) && len(key.SealedSecret) <= maxSealed
			if !isValid || isDuplicate {
				return ozerr.New(ozerr.UserAlreadyExists, "the access key %.40q is not valid or exists", id)
			}
			seen[id] = true
		}
	}
	return nil
}

// accessKeyStaysTaken reports whether the id of an access key is in use outside the IAM documents that a request
// replaces. Those documents do not count, because a key may move between them, as when a user is renamed.
func (c *call) accessKeyStaysTaken(id string, replacedNames map[string]bool) bool {
	holderName, _ := table.UserNames.Get(c.tx, []byte(accessKeyPrefix+id)) // of the document with the key, or empty
	isInOtherDocument := len(holderName) > 0 && !replacedNames[string(holderName)]
	isUserName := table.Users.Has(c.tx, []byte(id)) // a user's name serves as an access key too
	return isUserName || isInOtherDocument
}

// putIAM stores an IAM document, and creates its user if it describes a user who does not exist yet. head holds the
// version number of IAM as a whole, which the caller has already raised for this change.
func (c *call) putIAM(head *ompb.IAMHead, document *ompb.IAMDocument) {
	// table.UserNames is an index that leads from an access key to its document. Replace this document's entries.
	previous := table.IAM.Get(c.tx, []byte(document.Name))
	for _, key := range previous.GetKeys() {
		table.UserNames.Delete(c.tx, []byte(accessKeyPrefix+key.Id))
	}
	for _, key := range document.Keys {
		table.UserNames.Put(c.tx, []byte(accessKeyPrefix+key.Id), []byte(document.Name))
	}
	if name, ok := strings.CutPrefix(document.Name, userDocumentPrefix); ok && !table.Users.Has(c.tx, []byte(name)) {
		table.Users.Put(c.tx, []byte(name), c.newUser(name))
	}

	// Gateways fetch the documents whose version is newer than their own copy of IAM.
	document.Version = head.Version
	table.IAM.Put(c.tx, []byte(document.Name), document)
}

// deleteIAM removes an IAM document and its access keys. It also lists the deletion in head, from which gateways learn
// to drop their copy of the document.
func (c *call) deleteIAM(head *ompb.IAMHead, name string) {
	document := table.IAM.Get(c.tx, []byte(name))
	if document == nil {
		return
	}
	for _, key := range document.Keys {
		table.UserNames.Delete(c.tx, []byte(accessKeyPrefix+key.Id))
	}
	table.IAM.Delete(c.tx, []byte(name))

	head.Deletions = append(head.Deletions, &ompb.IAMDeletion{Name: name, Version: head.Version})
	if excess := len(head.Deletions) - maxIAMDeletions; excess > 0 {
		// Forget the oldest deletions. A gateway whose copy of IAM is older than head.Forgotten would miss them, so
		// getIAM sends it a complete new copy.
		head.Forgotten = head.Deletions[excess-1].Version
		head.Deletions = head.Deletions[excess:]
	}
}

// userOfDocument returns the user whose document has that name, nil if there is none.
func userOfDocument(tx *table.Txn, name string) *ompb.UserInfo {
	user, ok := strings.CutPrefix(name, userDocumentPrefix)
	if !ok {
		return nil
	}
	return table.Users.Get(tx, []byte(user))
}

// getIAM brings a gateway's copy of the IAM documents up to date. r.After is the version of that copy. The response has
// the changes since that version if om can still tell what they are, and otherwise a full copy.
func (c *call) getIAM(r *ompb.GetIAM) (*ompb.Response, error) {
	head := table.IAMHead.GetOrEmpty(c.tx, nil)
	hasNoCopy := r.After == 0
	isTooOld := r.After < head.Forgotten // om remembers only the deletions after this version
	isAhead := r.After > head.Version    // possible after om was restored from a backup
	hasUnusableCopy := isTooOld || isAhead
	needsFullCopy := hasNoCopy || hasUnusableCopy

	response := &ompb.IAMState{
		Version:  head.Version,
		Recovery: Recovery(c.tx), // an id that changes when om is restored, so that the gateway notices
		Complete: needsFullCopy,
	}
	if isUpToDate := r.After == head.Version; !isUpToDate {
		c.addIAMPage(response, head, r)
	}
	return &ompb.Response{Result: &ompb.Response_Iam{Iam: response}}, nil
}

// addIAMPage fills response with one page of the updates for a gateway's copy of the IAM documents. Normally these are
// the documents that were deleted or changed since the version of that copy. If the gateway has to replace its copy
// (response.Complete), the pages cover all documents. Secrets are left out.
func (c *call) addIAMPage(response *ompb.IAMState, head *ompb.IAMHead, r *ompb.GetIAM) {
	gatewayVersion := r.After
	onlyChanges := !response.Complete
	for _, deletion := range head.Deletions {
		if onlyChanges && deletion.Version > gatewayVersion {
			response.Deleted = append(response.Deleted, deletion.Name)
		}
	}
	size := 0
	for _, document := range table.IAM.Scan(c.tx, nil, []byte(r.From)) {
		if onlyChanges && document.Version <= gatewayVersion {
			continue
		}
		size += proto.Size(document)
		if size > iamPageBytes && len(response.Documents) > 0 {
			response.Next = document.Name // comes back as r.From in the request for the next page
			break
		}
		for _, key := range document.Keys {
			key.SealedSecret = nil
		}
		response.Documents = append(response.Documents, document)
	}
}
