package console

// sizedValue has topic produce read one value of any bytes.
const sizedValue = "--format=%V{ascii}:%v"

var (
	confirm  = []field{{Name: "confirm", Label: "Type its name to confirm", Required: true}}
	setting  = []field{{Name: "config", Label: "Config", Hint: "name=value", Required: true}}
	unset    = []field{{Name: "config", Label: "Name of the config", Required: true}}
	throttle = field{Name: "--throttle", Label: "Bytes a second for each broker", Type: "number", Hint: "no limit"}
	login    = []field{{Name: "user", Label: "User", Required: true},
		{Name: "stdin", Label: "Password", Type: "password", Required: true}}
)

// binding has an ACL whose names are one of these.
func binding(patterns ...string) []field {
	return []field{
		{Name: "--allow-principal", Label: "Allow", Hint: "User:alice"}, {Name: "--deny-principal", Label: "Or deny"},
		{Name: "--operation", Label: "Operations", Hint: "read,describe"},
		{Name: "--topic", Label: "Topic"}, {Name: "--group", Label: "Group"},
		{Name: "--transactional-id", Label: "Transactional id"},
		{Name: "--cluster", Label: "The cluster itself", Choices: []string{"false", "true"}},
		{Name: "--resource-pattern-type", Label: "Names are", Choices: patterns},
		{Name: "--host", Label: "From the address", Hint: "any"},
	}
}

func quota(hint string) []field {
	return []field{{Name: "--name...", Label: "For, one a line", Type: "lines", Hint: "user=alice"},
		{Name: "--default", Label: "Or the default of", Hint: "user, client-id or ip"},
		{Name: "quota", Label: "Quota", Hint: hint, Required: true}}
}

const dryRun = "--dry-run"

// actions are all that the console can change.
var actions = map[string]action{
	"create-topic": {Title: "Create topic", words: "topic create", Fields: []field{
		{Name: "topic", Label: "Name", Required: true},
		{Name: "--partitions", Label: "Partitions", Type: "number", Hint: "the broker's default"},
		{Name: "--replicas", Label: "Replicas", Type: "number", Hint: "the broker's default"},
		{Name: "--config...", Label: "Configs, one a line", Type: "lines", Hint: "retention.ms=86400000"}}},
	"delete-topic": {Title: "Delete topic", Help: "Its messages are gone for good.", words: "topic delete -- $",
		Fields: confirm, Danger: true, Then: "/topics"},
	"add-partitions": {Title: "Add partitions", Help: "Keys go to other partitions afterwards. It cannot be undone.",
		words:  "topic add-partitions -- $",
		Fields: []field{{Name: "--num", Label: "How many more", Type: "number", Required: true}}},
	"produce": {Title: "Produce a message", words: "topic produce " + sizedValue + " -- $", Fields: []field{
		{Name: "--key", Label: "Key", Hint: "none"}, {Name: "stdin", Label: "Value", Type: "lines"},
		{Name: "--tombstone", Label: "An empty value deletes the key", Choices: []string{"false", "true"}},
		{Name: "--header...", Label: "Headers, one a line", Type: "lines", Hint: "name=value"},
		{Name: "--partition", Label: "Partition", Type: "number", Hint: "by the key"}}},

	"set-topic":     {Title: "Set a config", words: "config set -- topic $", Fields: setting, Dry: dryRun},
	"unset-topic":   {Title: "Reset a config", words: "config delete -- topic $", Fields: unset},
	"set-broker":    {Title: "Set for this broker", words: "config set -- broker $", Fields: setting, Dry: dryRun},
	"unset-broker":  {Title: "Reset for this broker", words: "config delete -- broker $", Fields: unset},
	"set-cluster":   {Title: "Set for all", words: "config set -- broker $", Fields: setting, Dry: dryRun},
	"unset-cluster": {Title: "Reset for all", words: "config delete -- broker $", Fields: unset},
	"log-level": {Title: "Set the level", Help: "Until the next start.", words: "config set -- broker-logger $",
		Fields: []field{{Name: "level", Label: "Level", prefix: "root=",
			Choices: []string{"INFO", "DEBUG", "WARN", "ERROR"}}}},

	"seek": {Title: "Reset offsets", Help: "The group's consumers must be stopped.", words: "group seek -- $",
		Dry: dryRun, Fields: []field{
			{Name: "--to", Label: "To", Hint: "earliest, latest, 1200, -100 or @-2h", Required: true},
			{Name: "--topic", Label: "Only in", Hint: "orders, or orders:0,1"}}},
	"delete-group": {Title: "Delete group", Help: "Its offsets are gone for good.", words: "group delete -- $",
		Fields: confirm, Danger: true, Then: "/groups"},
	"abort": {Title: "Abort a transaction", Help: "Its producer is shut out, and has to begin anew.",
		words: "txn abort", Danger: true, Fields: []field{{Name: "id", Label: "Transactional id", Required: true}}},

	"balance": {Title: "Balance", Help: "Evens out replicas, bytes and leaders. Moves go on when this page is closed.",
		words: "cluster balance", Dry: "--execute", Fields: []field{throttle}},
	"drain": {Title: "Drain a broker", Help: "Moves all its replicas away. Moves go on when this page is closed.",
		words: "cluster drain", Dry: "--execute",
		Fields: []field{{Name: "node", Label: "Broker", Type: "number", Required: true}, throttle}},
	"cancel-moves": {Title: "Cancel moves", Help: "Partitions that are on their way keep the replicas that they had.",
		words: "cluster moves --cancel"},
	"move": {Title: "Move to another core", words: "cluster move", Fields: []field{
		{Name: "--topic", Label: "Topic", Required: true},
		{Name: "--partition", Label: "Partition", Type: "number", Required: true},
		{Name: "--core", Label: "Core", Type: "number", Required: true}}},

	"create-user": {Title: "Create user", words: "user create", Fields: login},
	"update-user": {Title: "Change password", words: "user update", Fields: login},
	"delete-user": {Title: "Delete user", words: "user delete", Fields: login[:1], Danger: true},
	"create-acl":  {Title: "Create ACLs", words: "acl create", Fields: binding("literal", "prefixed")},
	"delete-acl": {Title: "Delete ACLs", words: "acl delete", Fields: binding("any", "literal", "prefixed"),
		Dry: dryRun, Danger: true},
	"set-quota":    {Title: "Set quota", words: "quota set", Fields: quota("producer_byte_rate=10MiB")},
	"delete-quota": {Title: "Delete quota", words: "quota delete", Fields: quota("producer_byte_rate"), Danger: true},
}
