package state

import (
	"cmp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Limits of a user's properties, in bytes.
const (
	maxUserName    = 128
	maxDisplayName = 255
	maxEmail       = 254 // RFC 5321
	maxSealed      = 1024
)

// First bytes of the names in table.UserNames.
const (
	canonicalIDPrefix = "i"
	emailPrefix       = "m"
	accessKeyPrefix   = "k"
)

// userResponse returns u without the sealed secret, which only om needs.
func userResponse(u *ompb.UserInfo) *ompb.Response {
	hideSecret(u)
	return &ompb.Response{Result: &ompb.Response_User{User: u}}
}

func hideSecret(u *ompb.UserInfo) {
	u.HasSecret = len(u.SealedSecret) > 0
	u.SealedSecret = nil
}

func noUser(name string) error {
	return ozerr.New(ozerr.UserNotFound, "user %s does not exist", name)
}

// setUser creates a user, or changes an existing one. Properties that are nil in the request stay as they are.
func (c *call) setUser(r *ompb.SetUser) (*ompb.Response, error) {
	if err := c.checkUser(r); err != nil {
		return nil, err
	}
	user := table.Users.Get(c.tx, []byte(r.Name))
	if err := c.checkUserConflicts(r, user); err != nil {
		return nil, err
	}

	if user == nil {
		user = c.newUser(r.Name)
	}
	if r.Email != nil {
		c.moveEmail(user, *r.Email)
	}
	if r.DisplayName != nil {
		user.DisplayName = cmp.Or(*r.DisplayName, r.Name)
	}
	if r.SealedSecret != nil { // an empty, non-nil secret revokes the old one
		user.SealedSecret = r.SealedSecret
		c.noteIAMChange(&ompb.IAMChange{NewSecrets: []string{user.Name}})
		// A request to change IAM that was signed with the old secret may still be in flight. Such requests are
		// conditional on the version of IAM, so raising the version makes them fail.
		c.raiseIAMVersion()
	}
	user.ModifiedNs = c.now()
	table.Users.Put(c.tx, []byte(user.Name), user)

	return setUserResponse(user, r.SealedSecret), nil
}

// setUserResponse returns the response to SetUser. Unlike other responses, it includes the encrypted secret if the
// request has set one. Only the leader itself can send such a request.
//
// The leader cannot assume that the secret it has sent was stored. If a client retries, the leader generates a second
// secret, but Apply recognizes the retry and only replays the first response. So the leader takes the secret from the
// response.
func setUserResponse(user *ompb.UserInfo, newSealedSecret []byte) *ompb.Response {
	response := userResponse(user) // leaves the secret out
	if len(newSealedSecret) > 0 {
		response.GetUser().SealedSecret = newSealedSecret
	}
	return response
}

// checkUserConflicts returns an error if the name or e-mail address in a SetUser request is not available, or if a
// precondition of the request does not hold. existing is the user who has that name now, or nil.
func (c *call) checkUserConflicts(r *ompb.SetUser, existing *ompb.UserInfo) error {
	exists := existing != nil
	hasSecret := len(existing.GetSealedSecret()) > 0
	switch {
	case looksLikeAccountOrCanonicalID(r.Name): // policies would mistake the name for an id
		return ozerr.New(ozerr.InvalidArgument,
			"%s has the form of an account id or a canonical id, which new users cannot have as their name", r.Name)
	case !exists && r.MustExist:
		return noUser(r.Name)
	case exists && r.Create:
		return ozerr.New(ozerr.UserAlreadyExists, "user %s already exists", r.Name)
	case !exists && table.UserNames.Has(c.tx, []byte(accessKeyPrefix+r.Name)): // a user's name doubles as an access key
		return ozerr.New(ozerr.UserAlreadyExists, "%s is an access key of another user", r.Name)
	case r.IfNoSecret && hasSecret:
		return ozerr.New(ozerr.SecretAlreadyShown,
			"user %s already has a secret, which was shown when it was created", r.Name)
	case revokesSecret(r) && !hasSecret:
		return ozerr.New(ozerr.UserNotFound, "user %s has no secret", r.Name)
	}
	return c.checkEmail(r.Name, r.GetEmail())
}

// revokesSecret reports whether a request sets an empty secret. A nil secret leaves the old one as it is.
func revokesSecret(r *ompb.SetUser) bool { return r.SealedSecret != nil && len(r.SealedSecret) == 0 }

// newUser returns a new user, whose row the caller stores.
func (c *call) newUser(name string) *ompb.UserInfo {
	u := &ompb.UserInfo{
		Name: name, CanonicalId: identity.CanonicalID(name), DisplayName: name, CreatedNs: c.now(), ModifiedNs: c.now(),
	}
	table.UserNames.Put(c.tx, []byte(canonicalIDPrefix+u.CanonicalId), []byte(name))
	return u
}

func (c *call) checkUser(r *ompb.SetUser) error {
	switch {
	case !validUserName(r.Name) && !table.Users.Has(c.tx, []byte(r.Name)):
		// An existing user passes, because IAM can create users with names that SetUser does not allow.
		return ozerr.New(ozerr.InvalidArgument, "invalid user name %q: use 1 to %d printable ASCII characters without "+
			"space, comma and colon", r.Name, maxUserName)
	case !validText(r.GetDisplayName()):
		return ozerr.New(ozerr.InvalidArgument, "invalid display name %q: it has unprintable characters",
			r.GetDisplayName())
	case r.GetEmail() != "" && !validEmail(r.GetEmail()):
		return ozerr.New(ozerr.InvalidArgument, "invalid e-mail address %q", r.GetEmail())
	}
	return cmp.Or(checkSize("display name", len(r.GetDisplayName()), maxDisplayName),
		checkSize("secret", len(r.SealedSecret), maxSealed))
}

// validUserName reports whether name can be an access key in headers and ARNs.
func validUserName(name string) bool {
	isSpaceOrNotASCII := func(c rune) bool { return c <= ' ' || c > '~' }
	if strings.ContainsFunc(name, isSpaceOrNotASCII) || strings.ContainsAny(name, ",:") {
		return false
	}
	return isPossibleName(name)
}

// isPossibleName checks the rules for the names of users that do not concern single characters.
func isPossibleName(name string) bool {
	validLength := name != "" && len(name) <= maxUserName
	return validLength && name != identity.Anonymous
}

// validIAMName is validUserName for the users and access keys of IAM. As on MinIO, they may also have colons and
// letters outside ASCII, because their names come last in ARNs.
func validIAMName(name string) bool {
	isInvisible := func(c rune) bool { return c > '~' && c <= '\u00a0' } // control characters and the no-break space
	if strings.ContainsFunc(name, isInvisible) || strings.ContainsAny(name, " ,") {
		return false
	}
	return isPossibleName(name) && validText(name)
}

// looksLikeAccountOrCanonicalID reports whether policies would take a user name for an account id or a canonical id.
func looksLikeAccountOrCanonicalID(name string) bool {
	return identity.IsAccountID(name) || identity.IsCanonicalID(name)
}

func validText(s string) bool {
	isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
	return !strings.ContainsFunc(s, isControl) && !strings.ContainsRune(s, utf8.RuneError) // also finds invalid UTF-8
}

// validEmail reports whether s has the form x@y and only printable characters.
func validEmail(s string) bool {
	if len(s) > maxEmail || strings.Count(s, "@") != 1 {
		return false
	}
	local, domain, _ := strings.Cut(s, "@")
	if local == "" || domain == "" {
		return false
	}
	return validText(s) && !strings.ContainsAny(s, " \t")
}

// emailRow returns the name of the row for an address. Case is ignored.
func emailRow(email string) []byte { return []byte(emailPrefix + strings.Map(lowerInUnicode15, email)) }

// lowerInUnicode15 is unicode.ToLower as it was in Go 1.26. Later versions know more capitals, but the name of a stored
// row must not change with the compiler.
func lowerInUnicode15(letter rune) rune {
	switch {
	case strings.ContainsRune("\u1C89\uA7CB\uA7CC\uA7CE\uA7D2\uA7D4\uA7DA\uA7DC", letter), // Cyrillic and Latin
		0x10D50 <= letter && letter <= 0x10D65, // Garay
		0x16EA0 <= letter && letter <= 0x16EB8: // Beria Erfe
		return letter
	}
	return unicode.ToLower(letter)
}

// checkEmail checks that no other user has the address.
func (c *call) checkEmail(name, email string) error {
	if user, taken := table.UserNames.Get(c.tx, emailRow(email)); taken && string(user) != name {
		return ozerr.New(ozerr.UserAlreadyExists, "the e-mail address %s belongs to another user", email)
	}
	return nil
}

// moveEmail changes the e-mail address of u; "" removes it.
func (c *call) moveEmail(u *ompb.UserInfo, email string) {
	if u.Email != "" {
		table.UserNames.Delete(c.tx, emailRow(u.Email))
	}
	u.Email = email
	if email != "" {
		table.UserNames.Put(c.tx, emailRow(email), []byte(u.Name))
	}
}

// deleteUser deletes a user, together with the user's IAM document and the access keys in it.
func (c *call) deleteUser(r *ompb.DeleteUser) (*ompb.Response, error) {
	user := table.Users.Get(c.tx, []byte(r.Name))
	if user == nil {
		return nil, noUser(r.Name)
	}

	// A request by this user to change IAM may still be in flight. Such requests are conditional on the version of IAM,
	// so raising the version makes them fail.
	iamHead := c.raiseIAMVersion() // the row with that version, which also lists the deleted documents

	documentName := userDocumentPrefix + user.Name
	if table.IAM.Has(c.tx, []byte(documentName)) {
		deletion := &ompb.IAMDocument{Name: documentName} // a document without content stands for its deletion
		c.recordInIAMHistory(deletion)
		c.deleteIAM(iamHead, documentName)
	}
	c.removeUser(user)
	return userResponse(user), nil
}

// removeUser removes the rows of a user.
func (c *call) removeUser(u *ompb.UserInfo) {
	table.Users.Delete(c.tx, []byte(u.Name))
	table.UserNames.Delete(c.tx, []byte(canonicalIDPrefix+u.CanonicalId))
	if u.Email != "" {
		table.UserNames.Delete(c.tx, emailRow(u.Email))
	}
}

// findUser looks a user up by name, or else by canonical id, or else by e-mail address.
func (c *call) findUser(r *ompb.FindUser) (*ompb.Response, error) {
	var name []byte
	switch {
	case r.Name != "":
		name = []byte(r.Name)
	case r.CanonicalId != "":
		name, _ = table.UserNames.Get(c.tx, []byte(canonicalIDPrefix+r.CanonicalId))
	default:
		name, _ = table.UserNames.Get(c.tx, emailRow(r.Email))
	}
	u := table.Users.Get(c.tx, name)
	if u == nil {
		return nil, noUser(cmp.Or(r.Name, r.CanonicalId, r.Email))
	}
	return userResponse(u), nil
}

func (c *call) listUsers(r *ompb.ListUsers) (*ompb.Response, error) {
	list := &ompb.UserList{}
	rows := table.Users.Scan(c.tx, []byte(r.Prefix), []byte(afterName(r.After)))
	list.Users, list.Truncated = firstRows(rows, pageSize(r.Limit))
	for _, u := range list.Users {
		hideSecret(u)
	}
	return &ompb.Response{Result: &ompb.Response_Users{Users: list}}, nil
}
