package console

import (
	"context"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// consoleSharedFolder shares a folder with both kinds of users, who find and use it, and takes the access away.
func consoleSharedFolder(t *testing.T, ctx context.Context) {
	const folder, path = "<b>reports", "/team/%3Cb%3Ereports/"
	c := ozonetest.Start(t, ozonetest.Secure())
	_, err := iam.NewDirectory(standalone.ClientOf(c), time.Now).CreateUser(t.Context(), iam.Identity{Name: "ida"})
	check(t, err)
	user := func(name string) sender { return sender{t, c.Endpoint(), name, c.Secret(t, name)} }
	alice, bob, ida := user("alice"), user("bob"), user("ida")
	alice.expects(true, "PUT /team", "")
	alice.expects(true, "PUT /team?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	for _, key := range []string{path + "plan.txt", path + "2026/may.txt", "/team/secret.txt"} {
		alice.expects(true, "PUT "+key, "figures")
	}
	signIn := func(s sender) *tab {
		b := newTab(t, ctx)
		b.open(c.Endpoint())
		b.fill("Access key", s.key)
		b.fill("Secret key", s.secret)
		b.press("\r")
		b.sees("Sign out")
		return b
	}
	openDialog := func() *tab {
		b := signIn(alice)
		b.click("team")
		b.click(folder)
		b.click("Share with…")
		return b.within("dialog")
	}

	b := openDialog()
	b.sees("not shared with anyone")
	b.fill("User", "<i>nobody")
	b.click("Share")
	b.sees(`There is no user "<i>nobody"`)
	b.fill("User", "bob")
	b.click("Share")
	b.misses("not shared with anyone")
	b.fill("User", "ida")
	b.click("Can read and write")
	b.click("Share")
	b.waits("document.querySelector('dialog table').innerText.includes(%s)", "ida")
	b.shot("share-dialog")
	bob.expects(false, "PUT "+path+"new", "")

	for _, colleague := range []sender{bob, ida} {
		b = signIn(colleague)
		b.sees("Shared with you")
		b.shot("share-home-" + colleague.key)
		b.click("team/" + folder + "/")
		b.click("plan.txt")
		b.sees("figures")
		b.click("Close")
		b.misses("Share with…")
		b.fill("Search names", "may")
		b.sees("may.txt")
		b.waits("!document.querySelector(%s)", ".problem")
		b.click("team") // the bucket cannot be listed, so its page leads back to the folder
		b.sees("Shared with you")
		b.misses("secret.txt")
		b.shot("share-bucket")
		b.click("team/" + folder + "/")
		b.sees("plan.txt")
	}
	b.click("plan.txt")
	b.within("dialog").click("Rename")
	b.fill("Name", folder+"/renamed.txt")
	b.press("\r")
	b.sees("is now")
	b.click("renamed.txt")
	b.within("dialog").click("Delete")
	b.within("dialog:last-of-type:not(.drawer)").click("Delete")
	b.waits("!document.querySelector('main table').innerText.includes(%s)", "renamed.txt")
	b.click("New folder")
	b.fill("Name", "drafts")
	b.press("\r")
	b.waits("document.querySelector('h1').innerText === %s", "drafts")
	alice.expects(true, "GET "+path+"drafts/", "")

	b = openDialog()
	b.click("Remove ida from " + folder + "/")
	b.waits("!document.querySelector('dialog table').innerText.includes(%s)", "ida")
	ida.expects(false, "GET "+path+"drafts/", "")
	bob.expects(true, "GET "+path+"drafts/", "")
}
