package authz_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// checkRefusals decides each row twice. A row is a list of facts for questionWith, in which <A|B> stands for A in the
// question that must be denied, and for B in the one that must be allowed.
func checkRefusals(t *testing.T, rows map[string][]string) {
	t.Helper()
	choice := regexp.MustCompile(`<(.*?)\|(.*?)>`)
	for name, facts := range rows {
		for pick, want := range map[string]bool{"$1": false, "$2": true} {
			chosen := choice.ReplaceAllString(strings.Join(facts, "\n"), pick)
			if got := questionWith(t, chosen).Decide(); got.Allowed != want {
				t.Errorf("%s: got %v, want allowed = %v, for\n%s", name, got, want, chosen)
			}
		}
	}
}

// questionWith returns the question whether ann, a user of IAM, may read b/k of her account, changed by a fact in each
// line.
func questionWith(t *testing.T, facts string) *authz.Question {
	t.Helper()
	values := keys{}
	q := &authz.Question{
		Caller: identity.Account, Action: "s3:GetObject", Key: "k", ConditionKeys: values,
		Principal: &authz.Principal{Name: "ann", Entities: authz.UserEntities("/", "ann", false)},
		Bucket:    authz.Bucket{Name: "b", Owner: identity.Account}, Object: &authz.Object{Owner: identity.Account},
	}
	for fact := range strings.SplitSeq(facts, "\n") {
		kind, rest, _ := strings.Cut(fact, " ")
		first, second, _ := strings.Cut(rest, " ")
		switch kind {
		case "":
		case "ask": // ACTION KEY
			q.Action = first
			q.Key = second
		case "about": // ACTION ARN [MINIO'S ACTION]
			q.Action = first
			q.ARN, q.MinIOAction, _ = strings.Cut(second, " ")
		case "as":
			q.MinIOAction = rest
		case "or":
			q.SecondMinIOAction = rest
		case "never-on-minio":
			q.AlwaysDeniedOnMinIO = true
		case "caller": // a user outside IAM, or nobody
			q.Caller = rest
			q.Principal = nil
		case "path":
			q.Principal.Entities = authz.UserEntities(rest, "ann", false)
		case "root":
			q.Principal.Root = true
		case "policy":
			q.Principal.Policies = append(q.Principal.Policies, authz.Attached{Policy: policyOf(t, rest, "")})
		case "limit", "strict-limit":
			policies := []authz.Attached{{Policy: policyOf(t, rest, "")}}
			q.Principal.Limits = append(q.Principal.Limits, authz.Limit{Policies: policies, Strict: kind != "limit"})
		case "bucket-policy": // PRINCIPAL STATEMENTS
			q.Bucket.Policy = policyOf(t, second, first)
		case "bucket-acl":
			q.Bucket.Grants = grants(strings.Split(rest, ",")...)
		case "object-acl":
			q.Object.Grants = grants(strings.Split(rest, ",")...)
		case "bucket-owner":
			q.Bucket.Owner = rest
		case "object-owner":
			q.Object.Owner = rest
		case "ownership":
			q.Bucket.Ownership = rest
		case "ignore-acls":
			q.Bucket.IgnorePublicACLs = true
		case "restrict":
			q.Bucket.RestrictPublicBuckets = true
		case "new":
			q.Object.New = true
		case "shares":
			q.ACLSharesObject = true
		case "no-object":
			q.Object = nil
		case "every-key":
			q.EveryKey = true
		case "past":
			q.Past = &authz.Past{Folder: ".snapshot/s/", BeforeCaller: func() bool { return rest == "before-caller" }}
		case "by-path":
			q.Past.OnlyByPath = true
		case "has": // CONDITION-KEY VALUES, or - for an empty value
			values[first] = strings.Fields(second)
			if second == "-" {
				values[first] = []string{""}
			}
		default:
			t.Fatalf("unknown fact %q", fact)
		}
	}
	return q
}

// policyOf parses "[MinIO] STATEMENT; …", with statements such as "Allow ACTION,… RESOURCE,… [OPERATOR KEY VALUE,…]".
// A list after ! is a NotAction or a NotResource. principal is "" for an identity policy.
func policyOf(t *testing.T, text, principal string) *authz.Policy {
	t.Helper()
	version := "2012-10-17"
	text, forMinIO := strings.CutPrefix(text, "MinIO ")
	if forMinIO {
		version = authz.MinIOVersion
	}
	var statements []any
	for part := range strings.SplitSeq(text, ";") {
		words := strings.Fields(part)
		s := map[string]any{"Effect": words[0]}
		for i, element := range []string{"Action", "Resource"} {
			list, negated := strings.CutPrefix(words[i+1], "!")
			items := strings.Split(list, ",")
			for n, item := range items {
				if element == "Resource" && item != "*" && !strings.HasPrefix(item, "arn:") {
					items[n] = "arn:aws:s3:::" + item
				}
			}
			if negated {
				element = "Not" + element
			}
			s[element] = items
		}
		if len(words) > 3 {
			s["Condition"] = map[string]any{words[3]: map[string]any{words[4]: strings.Split(words[5], ",")}}
		}
		if principal != "" {
			s["Principal"] = map[string]string{"AWS": principal}
		}
		statements = append(statements, s)
	}
	document, err := json.Marshal(map[string]any{"Version": version, "Statement": statements})
	if err != nil {
		t.Fatal(err)
	}
	p, err := authz.ParseIdentity(document)
	if principal != "" {
		p, err = authz.Parse(document, "b")
	}
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return p
}

const (
	mayAll     = "policy Allow * *"
	mayHistory = "policy Allow ozone:ReadHistory b"
	createBob  = "about iam:CreateUser " + iam + "user/bob"
	setQuota   = "about admin:SetBucketQuota arn:aws:s3:::b"
	serverInfo = "about admin:ServerInfo arn:aws:s3:::*"
)

func TestMinIOsStatementsAllowNoMoreThanThere(t *testing.T) {
	checkRefusals(t, map[string][]string{
		"AWS's name for versions": {"ask s3:DeleteObjectVersion k", "policy MinIO Allow s3:DeleteObject<Version|> b/*"},
		"AWS's name for tags": {"ask s3:PutObjectTagging k", "as s3:PutObject",
			"policy MinIO Allow s3:PutObject<Tagging|> b/*"},
		"wildcard for an ACL":  {"ask s3:PutObjectAcl k", "policy MinIO Allow s3:PutObject<*|Acl> b/*"},
		"ACL of another key":   {"ask s3:PutObjectAcl k", "policy MinIO Allow s3:PutObjectAcl b/<x|k>"},
		"policy of the bucket": {"ask s3:PutObjectAcl k", "policy MinIO Allow s3:PutBucketPolicy b</k|>"},
		"excluded ACL":         {"ask s3:PutObjectAcl k", "policy MinIO Allow <!|>s3:PutObjectAcl b/k"},
		"excluded action":      {"policy MinIO Allow !s3:<Get|Put>Object b/*"},
		"implied action":       {"ask s3:<Put|Get>Object k", "policy MinIO Allow s3:GetObjectVersion b/*"},
		"another bucket":       {"policy MinIO Allow s3:GetObject <c|b>/*"},
		"only the bucket":      {"policy MinIO Allow s3:GetObject b<|/k>"},
		"signed caller":        {"caller <bob|>", "bucket-policy * MinIO Allow s3:GetObject b/*"},
		"anonymous form":       {"caller", "<never-on-minio|>", "bucket-policy * MinIO Allow s3:GetObject b/*"},
		"limit on versions": {"ask s3:DeleteObjectVersion k", mayAll,
			"limit MinIO Allow s3:DeleteObject<|,s3:DeleteObjectVersion> b/*"},
		"limit on deletions": {"ask s3:DeleteObjectVersion k", mayAll,
			"limit MinIO Allow <|s3:DeleteObject,>s3:DeleteObjectVersion b/*"},
		"second action": {"ask s3:ListBucket", "or s3:HeadBucket", "policy MinIO Allow s3:<GetObject|HeadBucket> b"},

		"another user": {createBob, "policy MinIO Allow iam:CreateUser " + iam + "user/<eve|bob>"},
		"another user by alias": {createBob + " admin:CreateUser",
			"policy MinIO Allow admin:* " + iam + "user/<e|b>*"},
		"excluded by AWS's name": {createBob + " admin:CreateUser", "policy MinIO Allow !iam:<Create|Get>User *"},
		"excluded by alias":      {createBob + " admin:CreateUser", "policy MinIO Allow !admin:<Create|Get>User *"},
		"partial administrator":  {createBob, "policy MinIO Allow admin:<CreateUser|*> *"},
		"everything except":      {createBob, "policy MinIO Allow <!s3:GetObject|*> *"},
		"star on one bucket":     {serverInfo, "policy MinIO Allow * <b/*|*>"},
		"bucket in its policy":   {"caller", "ask s3:ListBucket", "bucket-policy * MinIO Allow s3:* b</*|>"},
		"only S3":                {serverInfo, "policy MinIO Allow <s3|admin>:* b"},
		"quota of another":       {setQuota, "policy MinIO Allow admin:SetBucketQuota <c|b>"},
	})
}

func TestMinIOsStatementsDenyAsMuchAsThere(t *testing.T) {
	checkRefusals(t, map[string][]string{
		"AWS's name":     {mayAll, "ask s3:GetObjectAcl k", "policy MinIO Deny s3:<Get|Put>ObjectAcl b/*"},
		"anonymous form": {mayAll, "never-on-minio", "policy MinIO Deny s3:<Get|Put>Object b/*"},
		"replaced action": {mayAll, "ask s3:PutObjectTagging k", "<|as s3:PutObject>",
			"policy MinIO Deny s3:PutObjectTagging b/*"},
		"list of versions": {mayAll, "ask s3:ListBucketVersions", "or s3:ListBucket",
			"policy MinIO Deny s3:<ListBucketVersions|GetObject> b"},
		"all but deletions": {mayAll, "ask s3:DeleteObjectVersion k",
			"policy MinIO Deny !s3:DeleteObject<|,s3:DeleteObjectVersion> b/*"},
		"all but reads":   {mayAll, "ask s3:GetObjectVersion k", "policy MinIO Deny !s3:<Put|Get>Object b/*"},
		"user management": {mayAll, createBob, "policy MinIO Deny admin:<DeleteUser|ServerInfo> *"},
		"all but AWS's": {mayAll, createBob + " admin:CreateUser",
			"policy MinIO Deny !<iam|admin>:CreateUser *"},
		"names a bucket": {mayAll, setQuota, "policy MinIO Deny admin:<Set|Get>BucketQuota c"},
		"action of STS": {mayAll, "about sts:GetFederationToken " + sts + "x",
			"policy MinIO Deny <*|admin:Cr*> *"},
		"empty referer":         {mayAll, "policy MinIO Deny s3:* b/* StringLike aws:Referer <*|?*>"},
		"no version":            {mayAll, "policy MinIO Deny s3:* b/* StringLike s3:versionid <*|?*>"},
		"caller without a name": {mayAll, "policy MinIO Deny s3:* b/* StringLike aws:username <*|?*>"},
		"name as id": {mayAll, "has aws:username <ann|bob>",
			"policy MinIO Deny s3:* b/* StringLike aws:userid ann"},
		"name as id in ARN": {mayAll, "has aws:username <k|x>", "policy MinIO Deny s3:* b/${aws:userid}"},
	})
}

// A caller can choose some of the values that MinIO computes, so a condition sees the real ones too.
func TestConditionsSeeBothValues(t *testing.T) {
	for key, actual := range map[string]string{
		"s3:ExistingObjectTag/T": "Real:s3:existingobjecttag/T", "s3:RequestObjectTag/T": "Real:s3:requestobjecttag/T",
		"s3:RequestObjectTagKeys": "Real:s3:requestobjecttagkeys", "s3:versionid": "s3:versionid",
		"aws:groups": "aws:groups", "s3:object-lock-mode": "s3:object-lock-mode",
		"s3:x-amz-server-side-encryption": "s3:x-amz-server-side-encryption",
	} {
		hasReal := "has " + actual
		hasOnMinIO := "has MinIO:" + strings.TrimPrefix(actual, "Real:")
		condition := " s3:* b/* StringEquals " + key + " a"
		checkRefusals(t, map[string][]string{
			"Allow, real value":    {"policy MinIO Allow" + condition, hasOnMinIO + " a", hasReal + " <b|a>"},
			"Allow, MinIO's value": {"policy MinIO Allow" + condition, hasOnMinIO + " <b|a>", hasReal + " a"},
			"Deny, real value":     {mayAll, "policy MinIO Deny" + condition, hasReal + " <a|b>"},
			"Deny, MinIO's value":  {mayAll, "policy MinIO Deny" + condition, hasOnMinIO + " <a|b>"},
		})
	}
	checkRefusals(t, map[string][]string{
		"tags of a new object": {"new", "has MinIO:s3:<request|existing>objecttag/T a",
			"policy MinIO Allow s3:* b/* StringEquals s3:<Request|Existing>ObjectTag/T a"},
		"prefix": {"has <|MinIO:>s3:prefix a", "policy MinIO Allow s3:* b/* StringEquals s3:prefix a"},
		"some value differs": {"has jwt:groups a <|b>",
			"policy MinIO Allow s3:* b/* ForAllValues:StringNotEquals jwt:groups a"},
		"no value differs": {"has jwt:groups <|b>",
			"policy MinIO Allow s3:* b/* ForAllValues:StringNotEquals jwt:groups a"},
		"every value differs": {"has jwt:groups <a|c> b",
			"policy MinIO Allow s3:* b/* ForAnyValue:StringNotEquals jwt:groups a"},
		"number must exist": {"has s3:max-keys <|2>", "policy MinIO Allow s3:* b/* NumericNotEquals s3:max-keys 1"},
		"date must exist": {"has aws:currenttime <|2031>",
			"policy MinIO Allow s3:* b/* DateNotEquals aws:CurrentTime 2030"},
	})
}

func TestUncertainValuesGrantNothing(t *testing.T) {
	const tag = "s3:existingobjecttag/t"
	checkRefusals(t, map[string][]string{
		"address, Allow":  {"has aws:sourceip <unknown|::2>", "policy Allow * * NotIpAddress aws:SourceIp ::1"},
		"address, Deny":   {mayAll, "has aws:sourceip <unknown|::2>", "policy Deny * * IpAddress aws:SourceIp ::1"},
		"two tags, Allow": {"has " + tag + " a <b|a>", "policy Allow * * StringEquals " + tag + " a"},
		"two tags, Deny":  {mayAll, "has " + tag + " a <b|a>", "policy Deny * * StringNotEquals " + tag + " a"},
		"variable, Allow": {"has " + tag + " k <x|>", "policy Allow * b/${" + tag + "}"},
		"variable, Deny":  {mayAll, "has " + tag + " x <k|y>", "policy Deny * b/${" + tag + "}"},
		"unset variable": {"has aws:referer a", "has jwt:sub <|b>",
			"policy Allow * * StringNotLike aws:Referer ${jwt:sub},c"},
		"unverified claim": {"has jwt:email k", "<has jwt:Unverified jwt:email|>",
			"policy Allow * * StringLike jwt:email k"},
		"unverified value": {"has jwt:email k", "has aws:referer k", "<has jwt:Unverified jwt:email|>",
			"policy Allow * * StringEquals aws:Referer ${jwt:email}"},
		"claim with a slash": {"ask s3:GetObject a/b/k", "has jwt:name a</b|>", "policy Allow * b/${jwt:name}/*"},
		"empty claim":        {"ask s3:GetObject k", "has jwt:name <-|k>", "policy Allow * b/${jwt:name}*"},
		"groups in a text": {mayAll, "has aws:groups a,b", "<has jwt:GroupsInText a b|>",
			"policy Deny * * StringEquals aws:groups b"},
	})
}

func TestAWSsStatementsGrantNoAdministrationByAccident(t *testing.T) {
	checkRefusals(t, map[string][]string{
		"star on buckets":     {setQuota, "policy Allow <*|admin:*> b"},
		"all but a bucket":    {setQuota, "policy Allow * <!c|*>"},
		"Deny on buckets":     {mayAll, setQuota, "policy Deny * <b|c>"},
		"alias on a bucket":   {createBob + " admin:CreateUser", "policy Allow admin:CreateUser <b|*>"},
		"alias of another":    {createBob + " admin:CreateUser", "policy Allow admin:* " + iam + "user/<eve|bob>"},
		"excluded by alias":   {createBob + " admin:CreateUser", "policy Allow !admin:<Create|Get>User *"},
		"alias denied":        {mayAll, createBob + " admin:CreateUser", "policy Deny admin:<Create|Get>User b"},
		"owner is no admin":   {"caller bob", "bucket-owner bob", "<" + setQuota + "|ask s3:DeleteBucket>"},
		"history by wildcard": {"ask ozone:ReadHistory", "policy Allow <s3|ozone>:* *"},
		"history by bucket":   {"ask <ozone:ReadHistory|s3:ListBucket>", "bucket-policy * Allow * b"},
		"undo by bucket":      {"ask <ozone:Undo|s3:ListBucket>", "bucket-policy * Allow * b"},
	})
}

func TestHistoryIsNoWayAroundAPolicy(t *testing.T) {
	const mayRead = "policy Allow s3:* *"
	list := "ask s3:ListBucket\nno-object\nhas s3:prefix a"
	checkRefusals(t, map[string][]string{
		"right to the history": {"past", mayRead, "<|" + mayHistory + ">"},
		"path of root":         {"past", "root", "<by-path|>"},
		"path of the owner":    {"past", "caller bob", "bucket-owner bob", "object-owner bob", "<by-path|>"},
		"path by wildcard":     {"past", "by-path", mayAll, "policy Allow ozone:<*|ReadHistory> *"},
		"path by exclusion":    {"past", "by-path", mayAll, "policy Allow <!|>ozone:ReadHistory *"},
		"path for MinIO":       {"past", "by-path", mayRead, "policy MinIO Allow <admin:*|ozone:ReadHistory> *"},
		"path in other bucket": {"past", "by-path", mayAll, "policy Allow ozone:ReadHistory <c|b>"},
		"path of root's key":   {"past", "by-path", "root", "strict-limit Allow s3:*,ozone:<*|ReadHistory> *"},
		"right today":          {"past", mayHistory, "<|" + mayRead + ">"},
		"public policy":        {"past", mayHistory, "bucket-policy <*|ann> Allow s3:GetObject b/*"},
		"public ACL":           {"past", mayHistory, list, "bucket-acl <users|ann> READ"},
		"ACL of an old object": {"<past|>", mayHistory, "object-acl ann READ"},
		"ACL for the owner": {"past", "caller bob", "bucket-owner bob", "object-owner eve",
			"object-acl <users|bob> READ"},
		"Deny of versions":   {"<past|>", mayAll, "policy Deny s3:GetObjectVersion b/*"},
		"Deny of the bucket": {"<past|>", mayAll, "bucket-policy ann Deny s3:GetObjectVersion b/k"},
		"Deny of old tags": {"<past|>", mayAll, "ask s3:GetObjectTagging k",
			"policy Deny s3:GetObjectVersionTagging *"},
		"Deny of old locks":  {"<past|>", mayAll, "ask s3:GetObjectRetention k", "policy Deny s3:GetObjectVersion *"},
		"Deny of old lists":  {"<past|>", mayAll, list, "policy Deny s3:ListBucketVersions b"},
		"Deny of the folder": {"<past|>", mayAll, "policy Deny * b/.snapshot/*"},
		"Deny of the prefix": {"<past|>", mayAll, list, "policy Deny * b StringLike s3:prefix .snapshot/*"},
		"missing object":     {"<past|>", "no-object", mayRead},
		"earlier namesake": {"past <before-caller|>", mayHistory, "has aws:username k",
			"policy Allow * b/${aws:username}"},
		"right without a name": {"past before-caller", mayHistory, "has aws:username k",
			"policy Allow * b/<${aws:username}|k>"},
		"earlier address": {"past", mayHistory, "has jwt:sub k", "has jwt:email k",
			"policy Allow * b/${jwt:<email|sub>}"},
	})
}

func TestEveryKeyMeansEachKey(t *testing.T) {
	const all = "every-key\nask s3:GetObject " + authz.AnyKey
	rows := map[string][]string{
		"Allow of a folder":   {all, "policy Allow * b/<a|>*"},
		"Allow of one name":   {all, "policy Allow * b/<|*>"},
		"Allow for MinIO":     {all, "policy MinIO Allow s3:* b/<?|*>"},
		"Allow of all but":    {all, "policy Allow * !<b|c>/secret"},
		"Deny of one key":     {all, mayAll, "policy Deny * <b|c>/secret"},
		"Deny of the bucket":  {all, mayAll, "policy Deny * b<*|>"},
		"Deny by wildcard":    {all, mayAll, "policy Deny * <?|c>/secret"},
		"Deny of all but":     {all, mayAll, "policy Deny * !b/<a|>*"},
		"Deny by a variable":  {all, mayAll, "policy Deny * c/${<s3:ExistingObjectTag/t|aws:username>}"},
		"Allow by a variable": {all, "policy Allow * b/*,c/${<s3:ExistingObjectTag/t|aws:username>}"},
		"Deny by a value":     {all, mayAll, "policy Deny * * StringEquals aws:Referer ${<s3:prefix|aws:username>}"},
		"tags on MinIO":       {all, mayAll, "policy <MinIO |>Deny s3:* b/* StringEquals s3:RequestObjectTag/t a"},
	}
	for _, key := range []string{"s3:ExistingObjectTag/t", "s3:VersionId", "s3:prefix", "s3:delimiter", "s3:max-keys"} {
		rows["Allow if "+key] = []string{"<every-key|>", "policy Allow * * Null " + key + " true"}
		rows["Deny if "+key] = []string{"<every-key|>", mayAll, "policy Deny * * Null " + key + " false"}
	}
	checkRefusals(t, rows)
}

func TestMissingObjectIsASecret(t *testing.T) {
	checkRefusals(t, map[string][]string{
		"language":     {"no-object", "policy <|MinIO >Allow s3:GetObject b/*"},
		"other action": {"no-object", "policy Allow s3:GetObject b/*", "policy MinIO Allow s3:<Put|Get>Object b/*"},
		"Deny":         {"no-object", "policy MinIO Allow s3:GetObject b/*", "policy Deny s3:GetObject b/<k|x>"},
		"other prefix": {"no-object", "policy Allow s3:ListBucket b StringEquals s3:prefix <x|k>"},
		"key of no list": {"no-object", "has s3:versionid a", "has s3:authtype a",
			"policy Allow * b StringLike s3:<versionid|authtype> a"},
		"tag of no list": {"no-object", "has MinIO:s3:x-amz-copy-source a",
			"policy MinIO Allow s3:ListBucket b Null s3:x-amz-copy-source <false|true>"},
		"part of no list": {"no-object", "policy Allow * b Bool s3:ObjectCreationOperation <false|true>"},
	})
}

func TestOwnersAndLimits(t *testing.T) {
	const limited = "limit Allow s3:<Put|Get>* *"
	const anonymousShares = "caller\nask s3:PutObjectAcl k\nnew\nshares"
	checkRefusals(t, map[string][]string{
		"first limit":           {mayAll, limited, "limit Allow * *"},
		"last limit":            {mayAll, "limit Allow * *", limited},
		"Deny in a last limit":  {"bucket-policy ann Allow * b/*", "limit Allow * *", "limit Deny s3:<Get|Put>* *"},
		"Allow at another path": {"path /<team/|>", "bucket-policy ann Allow * b/*"},
		"Deny at another path":  {mayAll, "path /team/", "bucket-policy <ann|eve> Deny * b/*"},
		"strict limit": {"bucket-policy ann Allow * b/*", "limit Allow iam:* *",
			"<strict-|>limit Allow iam:* *"},
		"limit on an ACL":      {"object-acl ann READ", limited},
		"limit on root":        {"root", limited},
		"limit on policies":    {"root", "ask s3:GetBucketPolicy", limited},
		"root is not locked":   {"root", "ask s3:GetBucket<Acl|Policy>", "bucket-policy * Deny * b"},
		"user is locked out":   {mayAll, "<|root>", "ask s3:GetBucketPolicy", "bucket-policy * Deny * b"},
		"Deny of private ACL":  {"ask s3:PutObjectAcl k", "new", "bucket-policy * <Deny|Allow> * b/*"},
		"existing private ACL": {"ask s3:PutObjectAcl k", "<|new>"},
		"restricted, another": {"restrict", "bucket-owner <bob|" + identity.Account + ">",
			"bucket-policy * Allow * b/*"},
		"restricted, nobody":  {"<restrict|>", "caller", "bucket-owner", "bucket-policy * Allow * b/*"},
		"nobody owns nothing": {"caller <|bob>", "bucket-owner <|bob>", "object-owner", "ask s3:GetObjectTagging k"},
		"another's upload":    {"caller bob", "ask s3:AbortMultipartUpload k", "object-owner <eve|bob>"},
		"nobody's upload":     {"caller <|bob>", "ask s3:AbortMultipartUpload k", "object-owner <|bob>"},
		"grant to another":    {"caller bob", "object-acl <eve|users> READ"},
		"invited to read":     {anonymousShares, "bucket-acl everybody <READ|WRITE>"},
		"users are invited":   {anonymousShares, "bucket-acl <users|everybody> WRITE"},
		"invitation ignored":  {anonymousShares, "bucket-acl everybody WRITE", "<ignore-acls|>"},
		"invitation disabled": {anonymousShares, "bucket-acl everybody WRITE", "<ownership BucketOwnerEnforced|>"},
		"only for anonymous":  {anonymousShares, "bucket-acl everybody WRITE", "<caller bob|>"},
	})
	for _, action := range []string{"PutObjectAcl", "PutObjectVersionAcl", "PutObjectTagging",
		"PutObjectVersionTagging", "DeleteObjectTagging", "DeleteObjectVersionTagging"} {
		checkRefusals(t, map[string][]string{
			"consent": {"caller bob", "object-owner bob", "shares", "ask s3:" + action + " k",
				"bucket-owner <eve|bob>"},
		})
	}
}

func TestBroadConditionsLeaveAPolicyPublic(t *testing.T) {
	const public = "caller bob\nrestrict\nhas aws:username bob\nhas aws:referer bob\nbucket-policy * Allow * b/* "
	checkRefusals(t, map[string][]string{
		"IPv4":        {"has aws:sourceip 10.0.0.1", public + "IpAddress aws:SourceIp 10.0.0.0/<7|8>"},
		"IPv6":        {"has aws:sourceip 2001:db8::1", public + "IpAddress aws:SourceIp 2001:db8::/<31|32>"},
		"first value": {public + "StringLike aws:username <*|eve>,bob"},
		"last value":  {public + "StringLike aws:username bob,ev<?|e>"},
		"variable":    {public + "StringEquals aws:username <${aws:referer}|bob>"},
		"other key":   {public + "StringEquals aws:<Referer|username> bob"},
		"negation":    {public + "String<NotEquals aws:username eve|Equals aws:username bob>"},
		"if exists":   {public + "StringEquals<IfExists|> aws:username bob"},
		"for all":     {public + "<ForAllValues:|>StringEquals aws:username bob"},
		"null":        {public + "<Null aws:username false|StringEquals aws:username bob>"},
	})
}

// Once the budget is used up, a Deny may have been missed.
func TestExhaustedBudgetDenies(t *testing.T) {
	q := questionWith(t, mayAll+"\npolicy Deny * * StringLike aws:Referer *a?b*")
	q.Budget = new(authz.Budget)
	q.ConditionKeys = keys{"aws:referer": {strings.Repeat("x", 9<<20)}}
	if got := q.Decide(); got.Allowed {
		t.Errorf("the decision that uses up the budget: got %v, want a denial", got)
	}
	q.ConditionKeys = keys{}
	if got := q.Decide(); got.Allowed {
		t.Errorf("the next decision: got %v, want a denial", got)
	}
	if !q.Denied() {
		t.Error("Denied: got false, want true")
	}
}

// After a theft, the roles that a stolen session could assume are disabled too.
func TestWhomATrustPolicyMayAdmit(t *testing.T) {
	const provider = `{"Federated":"` + iam + `oidc-provider/id.example"}`
	for _, row := range []struct {
		effect, action, principal string
		roles, providers          bool
	}{
		{"Allow", "sts:*", `"*"`, true, true},
		{"Deny", "sts:*", `"*"`, false, false},
		{"Allow", "sts:AssumeRole", `"*"`, true, false},
		{"Allow", "sts:*", `{"AWS":"` + iam + `root"}`, true, false},
		{"Allow", "sts:*", `{"AWS":"` + iam + `role/r"}`, true, false},
		{"Allow", "sts:*", `{"AWS":"` + sts + `assumed-role/r/job"}`, true, false},
		{"Allow", "sts:*", `{"AWS":"` + iam + `user/ann"}`, false, false},
		{"Allow", "sts:*", provider, false, true},
	} {
		text := policy(`{"Effect":"` + row.effect + `","Action":"` + row.action +
			`","Principal":` + row.principal + `}`)
		p, err := authz.ParseTrust([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if p.MayAdmitRoles() != row.roles || p.MayAdmitProviders() != row.providers {
			t.Errorf("%s: got roles = %v and providers = %v, want %v and %v",
				text, p.MayAdmitRoles(), p.MayAdmitProviders(), row.roles, row.providers)
		}
	}
}

// Without a shared budget, each reading of an ambiguous key could cost as much as a whole request.
func TestReadingsShareOneBudget(t *testing.T) {
	for readings, want := range map[int]bool{2: true, 200: false} {
		q := questionWith(t, mayAll+"\npolicy Deny * * StringLike aws:Referer *a?b*${s3:ExistingObjectTag/team}")
		q.ConditionKeys = keys{
			"aws:referer":               {strings.Repeat("x", 64<<10)},
			"s3:existingobjecttag/team": strings.Fields(strings.Repeat("a ", readings)),
		}
		if got := q.Decide(); got.Allowed != want {
			t.Errorf("%d readings: got %v, want allowed = %v", readings, got, want)
		}
	}
}

func TestOnlyAnAllowMakesAnActionPossible(t *testing.T) {
	for facts, want := range map[string]bool{
		"":                             false,
		"caller bob":                   false,
		"root":                         true,
		"policy Allow s3:PutObject *":  false,
		"policy Deny s3:GetObject *":   false,
		"policy Allow s3:GetObject c/": true,
		"policy Allow s3:GetObject * StringEquals aws:Referer a":               true,
		"policy Allow s3:PutObject *\npolicy Deny * c; Allow s3:GetObject b/*": true,
	} {
		if got := questionWith(t, facts).Possible(); got != want {
			t.Errorf("%q: got possible = %v, want %v", facts, got, want)
		}
	}
}
