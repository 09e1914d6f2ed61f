package mc

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// saved returns a text as Unix, Notepad and PowerShell save it.
func saved(text string) []string {
	windows := "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n")
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(windows))) // cannot fail
	return []string{text, windows, string(wide)}
}

// newAdministrator returns a client whose alias my is a new store in secure mode, with the bucket photos.
func newAdministrator(t *testing.T) (c client, endpoint string) {
	endpoint = ozonetest.Start(t, rootOptions()...).Endpoint()
	c = newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "://", "://minioadmin:secret-password@", 1) + "/\r"
	c.must("mb my/photos")
	return c, endpoint
}

func TestDocuments(t *testing.T) {
	c, _ := newAdministrator(t)
	c.must("admin user add my app app-password")
	c.must("admin accesskey create my app --access-key app-key")
	const statement = `"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/é"`
	const policy = `{"Version":"2012-10-17",` + "\n" + `"Statement":[{` + statement + "}]}\n"
	const cors = "<CORSConfiguration><CORSRule>\n<ID>é</ID><AllowedOrigin>*</AllowedOrigin>" +
		"<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>\n"
	dir := t.TempDir()
	huge := c.write(dir, "huge", "")
	if err := os.Truncate(huge, 400<<20); err != nil {
		t.Fatal(err)
	}
	for _, d := range []struct{ set, get, text, limit string }{
		{"anonymous set-json FILE my/photos", "anonymous get-json my/photos",
			strings.Replace(policy, `"Effect"`, `"Principal":"*","Effect"`, 1), "2.0 MiB"},
		{"admin policy create my p FILE", "admin policy info my p", policy, "256 KiB"},
		{"admin accesskey edit my app-key --policy FILE", "admin accesskey info my app-key", policy, "256 KiB"},
		{"cors set my/photos FILE", "cors get my/photos", cors, "64 KiB"},
	} {
		with := func(content string) string { return strings.Replace(d.set, "FILE", c.write(dir, "f", content), 1) }
		for _, content := range saved(d.text) {
			c.must(with(content))
			c.contains(d.get, "é")
		}
		for _, content := range append(saved("\n"), "") {
			c.fails(with(content), "is empty")
		}
		c.fails(with("text"), filepath.Join(dir, "f"))
		c.fails(strings.Replace(d.set, "FILE", huge, 1), "limit of "+d.limit)
		c.contains(d.get, "é")
	}
	c.fails("admin cluster iam import my "+huge, "limit of 16 MiB")
	c.fails("admin accesskey create my app --policy "+c.write(dir, "f", "{}"), "no Statement")
	c.must("admin accesskey create my app --policy " + c.write(dir, "f", policy))

	withOrigin := func(origin string) string { return strings.Replace(cors, "*", origin, 1) }
	c.must("cors set my/photos " + c.write(dir, "f", withOrigin("\n  https://a.example\n")))
	for content, want := range map[string]string{
		cors + cors: "one XML document", withOrigin("https://a.example/"): "final slash",
		withOrigin("https://a.example,https://b.example"):                             "one origin",
		strings.ReplaceAll(cors, "ID>", "AllowedHeaders>"):                            `"AllowedHeaders" is unknown`,
		strings.Replace(cors, "<ID>é</ID>", "<AllowedHeader>a, b</AllowedHeader>", 1): "one name",
	} {
		c.fails("cors set my/photos "+c.write(dir, "f", content), want)
	}
	c.contains("cors get my/photos", ">https://a.example<")

	const rules = `{"Rules":[{"ID":"é","Status":"Enabled","Expiration":{"Days":3}}]}` + "\n"
	for _, content := range saved(rules) {
		c.words(content, "", "ilm", "import", "my/photos")
	}
	for content, want := range map[string]string{
		"": `no "Rules"`, rules + rules: "goes on", "text": "in JSON", strings.Repeat(" ", 3<<20): "limit of 2.0 MiB",
		strings.Replace(rules, "é", "\xe9", 1):                             "UTF-8",
		strings.Replace(rules, "Enabled", "enabled", 1):                    `write "Enabled"`,
		strings.Replace(rules, `"ID"`, `"Prefix":"a","prefix":"","ID"`, 1): "duplicate",
	} {
		c.words(content, want, "ilm", "import", "my/photos")
	}
	c.words(`{"rules":[{"id":"é","status":"Enabled","filter":null,"expiration":{"date":"2040-01-01T00:00:00Z"}}]}`,
		"", "ilm", "import", "my/photos")
	c.words(c.must("ilm export my/photos"), "", "ilm", "import", "my/photos")
	c.contains("ilm rule ls my/photos", "expire-date=2040-01-01")
	c.must("ilm rule add --expire-days 030 my/photos")
	c.contains("ilm rule ls my/photos", "é", "expire-days=30")

	c.must("quota set my/photos --size 1,024MiB")
	c.fails("quota set my/photos --size 0,500TB", "with a point")
	c.contains("quota info my/photos", "1.0 GiB")
	c.fails("find my/photos --larger 1,5KB", "with a point")
	c.fails("ls my/photos --rewind=", "must not be empty")
	c.words("", "", "pipe", "--tags", "lang=C++ & a = x%20y", "--tags", "b=2", "--attr", "c=3", "--attr", "d=4",
		"my/photos/a")
	c.contains("tag list my/photos/a", "a : x y\nb : 2\nlang : C++\n")
	c.contains("stat my/photos/a --json", `C":"3"`, `D":"4"`)
	c.must("tag set my/photos mail=a+b@x.de")
	c.contains("tag list my/photos", "a+b@x.de")

	c.must("admin group add my Smith,John app")
	c.must("admin policy attach my readonly --group Smith,John")
	c.contains("admin policy entities my --group Smith,John", "Group: Smith,John")
	c.contains("share upload my/photos/@scope/a", " --form-string 'key=@scope/a' ")
}

func TestAcceptedSecretWorksEverywhere(t *testing.T) {
	c, endpoint := newAdministrator(t)
	const secret = "a/b@c:d%2F é"
	signIn := func(user string) {
		t.Helper()
		c.vars["MC_HOST_env"] = strings.Replace(endpoint, "://", "://"+user+":"+secret+"@", 1)
		c.must("ls env/photos")
	}
	c.must("admin user add my app first-password")
	c.must("admin policy attach my readwrite --user app")
	for _, content := range saved("app\n" + secret + " \n") {
		c.words(content, "", "admin", "user", "add", "my")
		signIn("app")
		c.words(content, "", "alias", "set", "piped", endpoint)
	}
	const pasted = "\uFEFF" + secret + "\r"
	c.words("", "", "admin", "user", "add", "my", "app", pasted)
	signIn("app")
	c.words("", "", "alias", "set", "typed", endpoint, "app ", pasted)
	c.words("", "", "admin", "accesskey", "create", "my", "app", "--access-key", "app-key", "--secret-key", pasted)
	signIn("app-key")
	c.words("", "", "admin", "accesskey", "edit", "my", "app-key", "--secret-key", pasted)
	signIn("app-key")
	c.words("", "more than one line", "admin", "user", "add", "my", "app", "first-line\nsecond-line")
	c.fails("admin user add my app", "the secret key in line 1")
	c.words("", "the secret key is empty", "admin", "user", "add", "my", "new", "")
	for _, command := range []string{"admin user add my app ", "alias set dash " + endpoint + " app "} {
		_, errs, _ := c.run("", command+"-good-password")
		if strings.Contains(errs, "good") || !strings.Contains(errs, "write -- before") {
			t.Errorf("%s: got the error %q, want the remedy and no secret", command, errs)
		}
		c.must(command + "-- -good-password")
	}
	c.fails("alias set empty "+endpoint, "the access key in line 1")
	c.words("", "", "alias", "set", "anonymous", endpoint, "", "")
}

func TestAliasKeepsASpaceThatTheStoreDemands(t *testing.T) {
	attempts := 0
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		code := "NoSuchBucket"
		if attempts++; attempts == 1 {
			code = "SignatureDoesNotMatch"
		}
		http.Error(w, "<Error><Code>"+code+"</Code></Error>", http.StatusForbidden)
	}))
	defer store.Close()
	c := newClient(t)
	c.words("", "", "alias", "set", "my", store.URL, "user", "password ", "--path", "Yes")
	c.contains("alias list my --json", `"secretKey":"password "`, `"path":"on"`)
}

func TestConfigurationIsUnderstoodOrRefused(t *testing.T) {
	endpoint := ozonetest.Start(t).Endpoint()
	c := newClient(t)
	t.Chdir(t.TempDir())
	dir := filepath.Join(c.vars["HOME"], ".mc")
	stores := `{"my":{"url":"` + endpoint + `","accessKey":"user","secretKey":"password","path":"auto"}}`
	for _, content := range saved(`{"version":"10",` + "\n" + `"aliases":` + stores + "}") {
		c.write(dir, "config.json", content)
		c.must("ls my")
	}
	c.write(dir, "config.json", `{"aliases":`+strings.Replace(stores, "auto", "dns", 1)+"}")
	c.fails("ls my", "none of on, off and auto")
	c.write(dir, "config.json", `{"version":"10","aliases":null}`)
	set := "alias set other " + endpoint + " user password"
	c.must(set)
	c.fails(set+" --path of", "none of on, off and auto")
	c.fails("alias set other "+endpoint+"/photos user password", "must not have a path")
	c.fails(strings.Replace(set, "://", "://user:password@", 1), "after the URL")

	old := `{"version":"9","hosts":` + stores + "}"
	path := c.write(dir, "config.json", old)
	c.write(".", "my/photos/a", "")
	c.fails("cp "+path+" my/photos/", `version "9"`)
	c.fails(set, `version "9"`)
	if got, err := os.ReadFile(path); string(got) != old {
		t.Errorf("config.json: got %q and error %v, want %q", got, err, old)
	}
}

func TestSessionTokenInAVariable(t *testing.T) {
	token := strings.Repeat("t", 200)
	want := alias{URL: "https://h:9000", AccessKey: "user", SecretKey: "password", SessionToken: token}
	if got, err := aliasOf("https://user:password:" + token + "@h:9000"); err != nil || got != want {
		t.Errorf("got %+v and error %v, want %+v", got, err, want)
	}
}

func TestAttributes(t *testing.T) {
	const contentType, disposition = "Content-Type", "Content-Disposition"
	for text, want := range map[string]map[string]string{
		`Content-Type="text/html;charset=utf-8"`:              {contentType: "text/html;charset=utf-8"},
		"'content-type'=a=b; Color=red;":                      {contentType: "a=b", "Color": "red"},
		`Content-Type='a; b="c"'`:                             {contentType: `a; b="c"`},
		"author=O'Brien;title=Bob's":                          {"Author": "O'Brien", "Title": "Bob's"},
		`j={"a":1};k="a" or "b";l='90s;m=`:                    {"J": `{"a":1}`, "K": `"a" or "b"`, "L": "'90s", "M": ""},
		"Content-Type=text/html; charset=utf-8;a=1":           {contentType: "text/html; charset=utf-8", "A": "1"},
		`Content-Disposition=attachment; filename="a; b.pdf"`: {disposition: `attachment; filename="a; b.pdf"`},
		`Content-Type="a";charset=b;filename=c`:               {contentType: "a", "Charset": "b", "Filename": "c"},
	} {
		if got, err := parseAttributes(text); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %q and error %v, want %q", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		`Content-Type="a; b="c""`: "not closed", "Cache-Control=public;immutable": "in quotes", "=a": "name is missing",
		"a=1;A=2": "two values", "'a=1;b=2'": "only around a value",
	} {
		if _, err := parseAttributes(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want %q", text, err, want)
		}
	}
}

// A value can be written in the quotes that it lacks, and then ends no other attribute.
func FuzzParseAttributes(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		var value []byte
		for range random.IntN(8) {
			value = append(value, "a;='\" \\\xe9"[random.IntN(8)])
		}
		f.Add(string(value))
	}
	f.Fuzz(func(t *testing.T, value string) {
		_, _ = parseAttributes(value) // must not panic
		want := map[string]string{"A": strings.ReplaceAll(value, `"`, ""), "B": strings.ReplaceAll(value, "'", "")}
		text := `a="` + want["A"] + `"; b='` + want["B"] + "'"
		if got, err := parseAttributes(text); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %q and error %v, want %q", text, got, err, want)
		}
	})
}
