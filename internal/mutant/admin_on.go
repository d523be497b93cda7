//go:build mutants

package mutant

// What they do is told in admin_off.go.
var (
	AdminOpen    = tested("admin-open", "./test/console", "TestCVE_2026_82266")
	AdminAnyHost = tested("admin-any-host", "./test/console", "TestOtherSites")
)
