package admin_test

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// randomPolicyOf returns a bucket policy about some users, with all ways to name them.
func randomPolicyOf(random *rand.Rand, users []string) string {
	oneOf := func(all ...string) string { return all[random.IntN(len(all))] }
	var statements []string
	for range 1 + random.IntN(4) {
		form := oneOf(`{"AWS": %q}`, `{"AWS":["arn:aws:iam:::user/%s"]}`, `{ "CanonicalUser" : %q }`,
			`{"AWS":["arn:aws:iam::111111111111:user/d", %q]}`)
		effect := oneOf(`"Allow","Principal"`, `"Allow","Principal"`, `"Deny","Principal"`, `"Deny","NotPrincipal"`)
		statements = append(statements, fmt.Sprintf(`{"Effect":%s:%s,"Action":%q,"Resource":"arn:aws:s3:::one/*"}`,
			effect, fmt.Sprintf(form, oneOf(users...)), oneOf("s3:PutObject", "s3:DeleteObject")))
	}
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",\n") + `]}`
}

func TestReadingAndStoringAPolicyChangesNoDecision(t *testing.T) {
	testenv.Medium(t)
	e := newEndpoint(t).fill()
	random := rand.New(rand.NewPCG(testenv.Seed(t), 2))
	names := []string{"a", "b", "c", "d"}
	try := func(format string, args ...any) { // a name may be taken or absent
		e.send(administrator, probe{request: "POST /?Action=" + fmt.Sprintf(format, args...)})
	}
	decisions := func() (all string) {
		for _, user := range names {
			for _, action := range []string{"s3:PutObject", "s3:DeleteObject"} {
				query := url.Values{"user": {user}, "action": {action}, "resource": {"one/b"}}
				if response, body := e.send(administrator, probe{request: "GET /?ozone-explain&" + query.Encode()}); response.StatusCode == 200 {
					all += fmt.Sprintln(user, action, string(body))
				}
			}
		}
		return all
	}
	var seen string
	for range 40 {
		for _, name := range names[:3] {
			try("CreateUser&UserName=%s", name)
		}
		stored := randomPolicyOf(random, names[:3])
		e.must("PUT /one?policy", stored)
		if shown := string(e.must("GET /one?policy", "")); shown != stored {
			t.Fatalf("without any change, got %s, want %s", shown, stored)
		}
		for range 4 {
			name := names[random.IntN(4)]
			try([]string{"DeleteUser&UserName=%s", "UpdateUser&NewUserName=d&UserName=%s"}[random.IntN(2)], name)
			try("CreateUser&UserName=%s", names[random.IntN(4)])
		}
		before := decisions()
		shown := string(e.must("GET /one?policy", ""))
		e.must("PUT /one?policy", shown)
		if after := decisions(); after != before {
			t.Fatalf("%s\nwas shown as\n%s\nand decides\n%s\nwant\n%s", stored, shown, after, before)
		}
		seen += shown + before
	}
	for _, want := range []string{`"AIDA`, `000000000000:user/d"`, `"Allowed":true`} {
		if !strings.Contains(seen, want) {
			t.Errorf("no policy or decision had %s", want)
		}
	}
}

func TestTrustPolicyShowsADeletedUserByItsID(t *testing.T) {
	e := newEndpoint(t)
	const trust = `{"Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam:::user/bob"},"Action":"sts:AssumeRole"}}`
	e.must("POST /?Action=CreateUser&UserName=bob", "")
	e.must("POST /?Action=CreateRole&RoleName=r&AssumeRolePolicyDocument="+url.QueryEscape(trust), "")
	e.must("POST /?Action=DeleteUser&UserName=bob", "")
	for _, action := range []string{"GetRole&RoleName=r", "ListRoles"} {
		if shown := string(e.must("POST /?Action="+action, "")); !strings.Contains(shown, "%22AIDA") {
			t.Errorf("%s shows %s, want the id of bob", action, shown)
		}
	}
}

func TestLargestPolicyCanBeStoredAgain(t *testing.T) {
	testenv.Medium(t)
	for _, change := range []string{"DeleteUser", "UpdateUser&NewUserName=" + strings.Repeat("x", 64)} {
		e := newEndpoint(t).fill()
		e.must("POST /?Action=CreateUser&UserName=a", "")
		const statement = `{"Effect":"Allow","Principal":{"AWS":"a"},"Action":"s3:*","Resource":"arn:aws:s3:::one/*"}`
		statements := statement
		for {
			put := probe{request: "PUT /one?policy", body: `{"Statement":[` + statements + `]}`}
			if response, _ := e.send(administrator, put); response.StatusCode == 400 {
				break
			}
			statements += "," + statement
		}
		e.must("POST /?Action="+change+"&UserName=a", "")
		e.must("PUT /one?policy", string(e.must("GET /one?policy", "")))
	}
}

func TestPolicyCannotNameInternalKeys(t *testing.T) {
	e := newEndpoint(t).fill()
	e.must("PUT /one?policy", `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*","Action":"s3:*",`+
		`"Resource":"arn:aws:s3:::one/${MinIO:x,'other'}"}}`)
	e.must("POST /?Action=CreateUser&UserName=reader", "")
	e.must("GET /?ozone-explain&user=reader&action=s3:GetObject&resource=one/b", "")
	e.must("PUT /one/new", "content")
}
