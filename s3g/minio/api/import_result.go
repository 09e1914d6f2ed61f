package api

// ImportResult is the response to an import of IAM.
type ImportResult struct {
	Added  Entities `json:"added"`
	Failed Failures `json:"failed"`
	// Differences are those that are left between the export and the store. MinIO does not have this field.
	Differences []Difference `json:"differences,omitempty"`
}

// Difference is an entity in which a store is not like an export.
type Difference struct {
	Kind    string `json:"kind"`
	Entity  string `json:"entity"`
	Name    string `json:"name"`
	Reason  string `json:"reason,omitempty"`  // what differs
	Refusal string `json:"refusal,omitempty"` // why the store has refused to change it
}

// The kinds of differences.
const (
	Missing     = "missing"     // only the export has it
	Different   = "different"   // both have it
	Extra       = "extra"       // only the store has it
	Unsupported = "unsupported" // the store cannot have it as it is in the export
)

// The kinds of entities.
const (
	PolicyEntity = "policy"
	GroupEntity  = "group"
	UserEntity   = "user"
	KeyEntity    = "access key"
	// The policies of users and groups that LDAP or an identity provider defines.
	OutsideUserEntity  = "policies of"
	OutsideGroupEntity = "policies of the group"
)

// Add records a difference that remains between the export and the store. MinIO's clients do not know r.Differences, so
// whatever could not be imported is listed in r.Failed too.
func (r *ImportResult) Add(d Difference) {
	r.Differences = append(r.Differences, d)
	if d.Kind == Extra {
		return // the entity is not in the export, so nothing has failed
	}

	// The reason goes into the name, because MinIO's clients show nothing else.
	failures := r.Failed.of(d.Entity)
	*failures = append(*failures, Failure{Name: d.Name + " (" + d.whyNotImported() + ")"})
}

// whyNotImported returns the most specific explanation that d has for the operator.
func (d Difference) whyNotImported() string {
	switch {
	case d.Refusal != "":
		return d.Refusal
	case d.Kind == Different:
		return "it stays as it is, although these differ: " + d.Reason
	case d.Reason != "":
		return d.Reason
	}
	return d.Kind
}

// Entities are names of what an import has changed.
type Entities struct {
	Policies []string `json:"policies,omitempty"`
	Users    []string `json:"users,omitempty"`
	Groups   []string `json:"groups,omitempty"`
	Keys     []string `json:"serviceAccounts,omitempty"`
}

// Failures are what an import has not copied.
type Failures struct {
	Policies      []Failure `json:"policies,omitempty"`
	Users         []Failure `json:"users,omitempty"`
	Groups        []Failure `json:"groups,omitempty"`
	Keys          []Failure `json:"serviceAccounts,omitempty"`
	GroupPolicies []Failure `json:"groupPolicies,omitempty"`
	STSPolicies   []Failure `json:"stsPolicies,omitempty"`
}

// Failure contains the name of an entity with the reason in parentheses. MinIO has another field for the reason, but
// its clients do not show it, and some cannot read it.
type Failure struct {
	Name string `json:"name"`
}

func (f *Failures) of(entity string) *[]Failure {
	return map[string]*[]Failure{
		PolicyEntity: &f.Policies, GroupEntity: &f.Groups, UserEntity: &f.Users, KeyEntity: &f.Keys,
		OutsideGroupEntity: &f.GroupPolicies, OutsideUserEntity: &f.STSPolicies,
	}[entity]
}

// All returns all failures, with the kind of each.
func (f Failures) All() []string {
	var all []string
	for _, entity := range []string{PolicyEntity, GroupEntity, UserEntity, KeyEntity, OutsideGroupEntity,
		OutsideUserEntity} {
		for _, one := range *f.of(entity) {
			all = append(all, entity+" "+one.Name)
		}
	}
	return all
}

// BucketResult is the response to an import of the settings of buckets.
type BucketResult struct {
	Buckets map[string]*BucketStatus `json:"buckets,omitempty"`
}

// BucketStatus holds the result for each setting of a bucket.
type BucketStatus struct {
	ObjectLock   SettingStatus `json:"olock"`
	Versioning   SettingStatus `json:"versioning"`
	Policy       SettingStatus `json:"policy"`
	Tagging      SettingStatus `json:"tagging"`
	Encryption   SettingStatus `json:"sse"`
	Lifecycle    SettingStatus `json:"lifecycle"`
	Notification SettingStatus `json:"notification"`
	Quota        SettingStatus `json:"quota"`
	CORS         SettingStatus `json:"cors"`
	Error        string        `json:"error,omitempty"`
}

// Setting returns the result for a setting with its name in S3, nil if there is none.
func (b *BucketStatus) Setting(name string) *SettingStatus {
	return map[string]*SettingStatus{
		"object-lock": &b.ObjectLock, "versioning": &b.Versioning, "policy": &b.Policy, "tagging": &b.Tagging,
		"encryption": &b.Encryption,
		"lifecycle":  &b.Lifecycle, "notification": &b.Notification, "quota": &b.Quota, "cors": &b.CORS,
	}[name]
}

// Errors returns what was not imported.
func (b *BucketStatus) Errors() []string {
	var all []string
	for _, name := range []string{"object-lock", "versioning", "policy", "tagging", "encryption", "lifecycle",
		"notification", "quota", "cors"} {
		if reason := b.Setting(name).Error; reason != "" {
			all = append(all, "the setting "+name+" "+reason)
		}
	}
	if b.Error != "" {
		all = append(all, b.Error)
	}
	return all
}

// SettingStatus is the result for a setting.
type SettingStatus struct {
	IsSet bool   `json:"isSet"` // the export contains the setting
	Error string `json:"error,omitempty"`
}
