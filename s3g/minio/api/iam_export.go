package api

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// IAM are the users of a MinIO server with their rights, as it exports them. The keys of the maps are names.
type IAM struct {
	Policies      map[string]json.RawMessage
	Users         map[string]User
	Groups        map[string]Group
	Keys          map[string]Key // service accounts
	UserPolicies  map[string]Attached
	GroupPolicies map[string]Attached
	// STSPolicies are those of users of identity providers and LDAP.
	STSPolicies map[string]Attached
	// Own is the export for Mini Ozone, if that has more: what depends on policies in AWS's language. It is in a file
	// that MinIO ignores, and which ReadIAM reads instead of the others.
	Own *IAM `json:"-"`
}

// NewIAM returns an export without users. None of its maps is nil.
func NewIAM() *IAM {
	return &IAM{
		Policies: map[string]json.RawMessage{}, Users: map[string]User{}, Groups: map[string]Group{},
		Keys: map[string]Key{}, UserPolicies: map[string]Attached{}, GroupPolicies: map[string]Attached{},
		STSPolicies: map[string]Attached{},
	}
}

// IsEmpty reports whether there is nothing to import.
func (i *IAM) IsEmpty() bool {
	entities := len(i.Policies) + len(i.Users) + len(i.Groups) + len(i.Keys)
	return entities+len(i.UserPolicies)+len(i.GroupPolicies)+len(i.STSPolicies) == 0
}

// ErrNoUsers refuses a file whose IAM is empty.
var ErrNoUsers = errors.New("the archive has no users, groups, policies or access keys")

// The status of users and groups, and that of access keys.
const (
	Enabled  = "enabled"
	Disabled = "disabled"
	On       = "on"
	Off      = "off"
)

// User is a user. Its access key is its name.
type User struct {
	SecretKey string `json:"secretKey,omitempty"`
	Status    string `json:"status"`
}

// UnmarshalJSON implements json.Unmarshaler. A user may lack a secret, but then an unknown field is refused, because it
// is likely the secret under a misspelled name.
func (u *User) UnmarshalJSON(text []byte) error {
	type plain User // without this method
	if err := json.Unmarshal(text, (*plain)(u)); err != nil || u.SecretKey != "" {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(new(struct{ SecretKey, Status, Policy string })); err != nil { // MinIO's fields
		return fmt.Errorf(`a user has no "secretKey": %w`, err)
	}
	return nil
}

// Group is a group of users.
type Group struct {
	Version   int       `json:"version"`
	Status    string    `json:"status"`
	Members   []string  `json:"members"`
	UpdatedAt time.Time `json:"updatedAt,omitzero"`
}

// Key is an additional access key of a user.
type Key struct {
	Parent        string          `json:"parent"`
	AccessKey     string          `json:"accessKey"`
	SecretKey     string          `json:"secretKey"`
	Groups        []string        `json:"groups"`
	Claims        map[string]any  `json:"claims"`
	SessionPolicy json.RawMessage `json:"sessionPolicy"` // limits the rights of the parent; null: no limit
	Status        string          `json:"status"`
	Name          string          `json:"name"`
	Description   string          `json:"description"`
	Expiration    time.Time       `json:"expiration,omitzero"`
}

// Attached are the policies of a user or group.
type Attached struct {
	Version   int       `json:"version"`
	Policies  string    `json:"policy"` // names, separated by commas
	UpdatedAt time.Time `json:"updatedAt,omitzero"`
}

// ConsoleAdmin holds the statements of MinIO's policy consoleAdmin, which allows everything.
const ConsoleAdmin = `{"Effect":"Allow","Action":["admin:*"]},{"Effect":"Allow","Action":["kms:*"]},` +
	`{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]}`

// iamFolder is the folder of all files.
const iamFolder = "iam-assets/"

const ownFile = iamFolder + "mini-ozone.json"

// files returns the documents by their files in the zip file, in MinIO's order.
func (i *IAM) files() []file {
	return []file{
		{iamFolder + "policies.json", &i.Policies}, {iamFolder + "users.json", &i.Users},
		{iamFolder + "groups.json", &i.Groups},
		{iamFolder + "svcaccts.json", &i.Keys}, {iamFolder + "user_mappings.json", &i.UserPolicies},
		{iamFolder + "group_mappings.json", &i.GroupPolicies}, {iamFolder + "stsuser_mappings.json", &i.STSPolicies},
	}
}

type file struct {
	name    string
	content any
}

// ReadIAM parses a zip file that MinIO has exported. Files can be missing. None of the maps is nil.
func ReadIAM(zipped []byte) (*IAM, error) {
	export, err := ReadExport(zipped)
	if err != nil {
		return nil, err
	}
	return export.IAM()
}

// IAM parses an export of users.
func (e Export) IAM() (*IAM, error) {
	if !e.HasUsers {
		return nil, errors.New(`it has settings of buckets, so import it with "mc admin cluster bucket import"`)
	}
	forMinIO := NewIAM()
	if err := e.decode(forMinIO.files()...); err != nil || e.Files[ownFile] == nil {
		return forMinIO, err
	}
	own := ownDocument{IAM: NewIAM()}
	if err := e.decode(file{ownFile, &own}); err != nil {
		return nil, err
	}
	if own.OthersSum != "" && own.OthersSum != forMinIO.sum() && !forMinIO.IsEmpty() {
		return nil, fmt.Errorf("the files beside %s were edited, but they are only for MinIO: "+
			"make the changes in that file, and remove the others", ownFile)
	}
	return own.IAM, nil
}

// decode parses those of the files that the export has.
func (e Export) decode(files ...file) error {
	for _, f := range files {
		// Decoding null would set a map to nil.
		if text, ok := e.Files[f.name]; ok && string(bytes.TrimSpace(text)) != "null" {
			if err := json.Unmarshal(text, f.content); err != nil {
				return invalidFile(f.name, err)
			}
		}
	}
	return nil
}

// ownDocument is the content of ownFile.
type ownDocument struct {
	*IAM
	// OthersSum reveals an edit of the other files, which would have no effect.
	OthersSum string `json:",omitempty"`
}

// sum returns a checksum of the entities, which does not depend on how their files were saved.
func (i *IAM) sum() string {
	text, _ := json.Marshal(i) // it has been read from JSON
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// Zip encodes the export as MinIO does: as a zip archive with one JSON file for each kind of entity.
func (i *IAM) Zip() ([]byte, error) {
	var all []Document
	written := Export{Files: map[string][]byte{}}
	for _, f := range i.files() {
		text, err := json.Marshal(f.content)
		if err != nil {
			return nil, err
		}
		all = append(all, Document{f.name, text})
		written.Files[f.name] = text
	}
	if i.Own == nil {
		return Zip(all)
	}

	// i.Own is a fuller export for Mini Ozone, with the policies that MinIO cannot express. It goes into an extra file,
	// which MinIO ignores.
	asRead := NewIAM() // JSON can round numbers and replace bytes
	if err := written.decode(asRead.files()...); err != nil {
		return nil, err
	}
	text, err := json.Marshal(ownDocument{i.Own, asRead.sum()})
	if err != nil {
		return nil, err
	}
	return Zip(append(all, Document{ownFile, text}))
}
