/**
 * Usage examples of the operator commands, at least two per command. `help.ts` matches them by
 * their first words.
 */
export const OPERATOR_EXAMPLES = `
stet server
stet server --config-file stet.toml --node-name stet-1 --require-protection
stet cluster status
stet cluster status --extra
stet cluster provision --address http://stet-1:5122 --replication 2
stet cluster provision --address http://stet-1:5122 -n 48 --dry-run
stet cluster health
stet cluster health --admin http://stet-1:9070 --json
stet cluster resume Inventory Cart
stet cluster resume --dry-run
stet cluster finish-upgrade --dry-run
stet cluster finish-upgrade
stet cluster finish-upgrade --yes
stet nodes list
stet nodes list --extra
stet nodes drain stet-3
stet nodes drain N2 N3 --no-wait
stet nodes undrain stet-3
stet nodes undrain N2 N3
stet nodes remove stet-3
stet nodes remove N2 N3 --yes
stet nodes set-worker-state stet-3 --worker-state draining
stet nodes set-worker-state stet-3 --worker-state active
stet nodes set-storage-state stet-3 --storage-state read-only
stet nodes set-storage-state N2 --storage-state gone
stet partitions list
stet partitions list 0 1 --json
stet partitions verify
stet partitions verify 3
stet partitions placement show
stet partitions placement show 3
stet partitions placement set 3 --nodes N1 N2 N4
stet partitions placement set 0 --nodes stet-1 stet-2 stet-3
stet partitions placement freeze 3
stet partitions placement freeze 0 1 2
stet partitions placement unfreeze 3
stet partitions placement unfreeze 0 1 2
stet partitions leadership show
stet partitions leadership show 3
stet partitions leadership transfer 3 --node N2
stet partitions leadership transfer 0 --node stet-1
stet partitions leadership pin 3 --node N2
stet partitions leadership pin 0 --node stet-1
stet partitions leadership unpin 3
stet partitions leadership unpin 0 1 2
stet partitions leadership freeze 3
stet partitions leadership freeze 0 1 2
stet partitions leadership unfreeze 3
stet partitions leadership unfreeze 0 1 2
stet partitions leadership balance
stet partitions leadership balance --json
stet partitions unsafe-recover --all-leaderless --lost N2 N3
stet partitions unsafe-recover 3 --survivors N1
stet logs list
stet logs list 0 1 --json
stet logs describe 3
stet logs describe 3 --json
stet metadata status
stet metadata status --address http://stet-1:5122
stet metadata list
stet metadata list schema/
stet metadata get schema/rules
stet metadata get schema/rules > rules.json
stet metadata put schema/rules --version 4 --file rules.json --dry-run
stet metadata put schema/rules --version 4 --file rules.json
stet backup create
stet backup create --name before-upgrade --full
stet backup restore --at "today 14:05" --paused --from s3://bucket/prefix
stet backup restore --replace --paused -c stet.toml    # production is lost
stet backup list                              # asks the cluster
stet backup list --from s3://bucket/prefix    # needs no cluster
stet backup verify before-upgrade --start
stet backup verify --at "10 minutes ago" --from s3://bucket/prefix
stet backup delete before-upgrade
stet backup delete before-upgrade --dry-run
stet backup take-over               # after a start from an older disk
stet backup take-over 8203471956    # the folder of the cluster before
stet snapshots create
stet snapshots create 3 --trim-log
stet snapshots list
stet snapshots list 3 --json
stet snapshots restore
stet snapshots restore --json
stet config get
stet config get --json
stet config set --replication 2
stet config set --replication "{zone: 2, node: 3}" --dry-run
stet contracts set Orders orders.binpb
stet contracts set Cart cart.binpb --key cart_id
stet contracts check Orders orders.binpb
stet contracts check Cart cart.binpb --protobuf-service shop.v1.Cart
stet contracts show Orders
stet contracts show Orders --json
stet contracts list
stet contracts list --json
stet contracts remove Orders
stet contracts remove Orders --yes
stet keys list
stet keys list --json
stet keys rotate
stet keys rotate acme
stet keys encrypt
stet keys encrypt --json
stet keys destroy acme
stet keys destroy acme --receipt acme.receipt`;
