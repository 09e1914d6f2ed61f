package state

import (
	"cmp"
	"strings"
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
	byCanonicalID = "i"
	byEmail       = "m"
	byAccessKey   = "k"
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

// setUser creates or changes a user. The response contains the sealed secret only if the request had
// one, because only om sends such requests.
func (c *call) setUser(r *ompb.SetUser) (*ompb.Response, error) {
	if err := c.checkUser(r); err != nil {
		return nil, err
	}
	old := table.Users.Get(c.tx, []byte(r.Name))
	switch {
	case reserved(r.Name):
		return nil, ozerr.New(ozerr.InvalidArgument,
			"%s has the form of an account id or a canonical id, which new users cannot have as their name", r.Name)
	case old == nil && r.MustExist:
		return nil, noUser(r.Name)
	case old != nil && r.Create:
		return nil, ozerr.New(ozerr.UserAlreadyExists, "user %s already exists", r.Name)
	case old == nil && table.UserNames.Has(c.tx, []byte(byAccessKey+r.Name)):
		return nil, ozerr.New(ozerr.UserAlreadyExists, "%s is an access key of another user", r.Name)
	case r.IfNoSecret && len(old.GetSealedSecret()) > 0:
		return nil, ozerr.New(ozerr.SecretAlreadyShown,
			"user %s already has a secret, which was shown when it was created", r.Name)
	case revokesSecret(r) && len(old.GetSealedSecret()) == 0:
		return nil, ozerr.New(ozerr.UserNotFound, "user %s has no secret", r.Name)
	}
	if err := c.checkEmail(r.Name, r.GetEmail()); err != nil {
		return nil, err
	}
	u := old
	if u == nil {
		u = c.newUser(r.Name)
	}
	if r.Email != nil {
		c.moveEmail(u, *r.Email)
	}
	if r.DisplayName != nil {
		u.DisplayName = cmp.Or(*r.DisplayName, r.Name)
	}
	if r.SealedSecret != nil {
		u.SealedSecret = r.SealedSecret
		c.noteIAMChange(&ompb.IAMChange{NewSecrets: []string{u.Name}})
		// Each change of IAM names the version that it expects. So one that the old secret has authorized now fails.
		c.raiseIAMVersion()
	}
	u.ModifiedNs = c.now()
	table.Users.Put(c.tx, []byte(u.Name), u)
	response := userResponse(u)
	if len(r.SealedSecret) > 0 {
		response.GetUser().SealedSecret = r.SealedSecret
	}
	return response, nil
}

// revokesSecret reports whether a request sets an empty secret. A nil secret leaves the old one as it is.
func revokesSecret(r *ompb.SetUser) bool { return r.SealedSecret != nil && len(r.SealedSecret) == 0 }

// newUser returns a new user, whose row the caller stores.
func (c *call) newUser(name string) *ompb.UserInfo {
	u := &ompb.UserInfo{
		Name: name, CanonicalId: identity.CanonicalID(name), DisplayName: name, CreatedNs: c.now(), ModifiedNs: c.now(),
	}
	table.UserNames.Put(c.tx, []byte(byCanonicalID+u.CanonicalId), []byte(name))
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

// reserved reports whether policies would take a user name for an account id or a canonical id.
func reserved(name string) bool {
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
func emailRow(email string) []byte { return []byte(byEmail + strings.ToLower(email)) }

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

func (c *call) deleteUser(r *ompb.DeleteUser) (*ompb.Response, error) {
	u := table.Users.Get(c.tx, []byte(r.Name))
	if u == nil {
		return nil, noUser(r.Name)
	}
	// Each change of IAM names the version that it expects. So one that this user has begun now fails.
	head := c.raiseIAMVersion()
	if name := userDocument + u.Name; table.IAM.Has(c.tx, []byte(name)) {
		c.noteDocuments(&ompb.IAMDocument{Name: name})
		c.deleteIAM(head, name)
	}
	c.removeUser(u)
	return userResponse(u), nil
}

// removeUser removes the rows of a user.
func (c *call) removeUser(u *ompb.UserInfo) {
	table.Users.Delete(c.tx, []byte(u.Name))
	table.UserNames.Delete(c.tx, []byte(byCanonicalID+u.CanonicalId))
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
		name, _ = table.UserNames.Get(c.tx, []byte(byCanonicalID+r.CanonicalId))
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
