/**
 * Usage examples, at least two per command. `help.ts` matches them to commands by their first
 * words.
 */
export const ADMIN_EXAMPLES = `
stet dev
stet dev -- python app.py
stet invocations list failing
stet invocations list service:Orders since:1h --all
stet invocations describe inv_1…
stet invocations describe inv_1… --payloads
stet invocations journal inv_1…
stet invocations journal inv_1… --limit 20 --json
stet invocations timing inv_1…
stet invocations timing Orders/ship --json
stet invocations rerun inv_1… --input '{"order":7}'
stet invocations rerun inv_1… --step "book courier" --result '"N-1"'
stet invocations cancel inv_1…
stet invocations cancel failing service:Payments --dry-run
stet invocations kill inv_1…
stet invocations kill Stock/sofa/recount
stet invocations purge inv_1…
stet invocations purge failed until:7d --dry-run
stet invocations restart-as-new inv_1…
stet invocations restart-as-new failed service:Orders since:1h "-by:inv_*"
stet invocations pause inv_1…
stet invocations pause failing service:Payments
stet invocations resume failing error:refused
stet invocations resume deployment:dp_1… --deployment latest
stet invocations operations list
stet invocations operations list --json
stet invocations operations follow op_1…
stet invocations operations follow op_1… --json
stet invocations operations stop op_1…
stet invocations operations stop op_1… --yes
stet new shop
stet new shop --language python
stet new support --template agent
stet add
stet add apps/web --package-manager pnpm
stet add --language python --no-install
stet connect 9080 --to localhost:8080
stet connect http://localhost:9081 --to stet-1:8080 --name laptop
stet connect 9082 --to stet-1:8080 --name orders-v42 --share 10%
stet test-server --deployment http://localhost:9080
stet test-server --deployment http://localhost:9080 --always-replay
stet call Greeter/greet '"Ada"'
stet call Basket/7/add '{"item":"tea"}' --send --delay 10m
stet resolve Order/one/approval '"yes"'
stet resolve inv_1… '"r-4711"' --step "call bank"
stet reject Order/one/approval "too expensive"
stet reject sign_1…
stet links resolve Order/one/approval '"yes"' --title "Ship it?"
stet links resolve sign_1… --from-body
stet links reject Order/one/approval "too expensive" --button Decline
stet links reject sign_1… --json
stet links result Order/one --expires 1d
stet links result inv_1…
stet streams share chat/7 --expires 2h
stet streams share @acme/chat/ --prefix --json
stet services list
stet services list --extra
stet services describe Orders
stet services describe Orders --json
stet services status
stet services status Stock --watch
stet services timing Orders/ship
stet services timing Orders/ship --json
stet services expiry Chat
stet services expiry Chat --expires-after 7d
stet services config view Orders
stet services config view Orders --json
stet services config edit Orders
stet services config edit Orders --dry-run
stet services config patch Orders --journal-retention 7d
stet services config patch Orders --public false
stet deployments register http://localhost:9080
stet deployments register http://new:9080 --require-replay --yes
stet deployments register http://new:9080 --share 5%
stet deployments register http://new:9080 --steps 5,25,50 --step-time 10m
stet deployments public-key identity.pem
stet deployments public-key /etc/stet/identity.pem --json
stet deployments list
stet deployments list --extra
stet deployments describe dp_1…
stet deployments describe dp_1… --extra
stet deployments remove dp_1…
stet deployments remove dp_1… dp_2… --dry-run
stet deployments remove --drained
stet import --from http://restate:9070 --dry-run
stet import --from http://restate:9070
stet import --from http://restate:9070 --undo
stet releases list
stet releases list --watch
stet releases describe
stet releases describe dp_1… --json
stet releases set --share 25%
stet releases set dp_1… --steps 25,50 --step-time 1h
stet releases promote
stet releases promote dp_1… --dry-run
stet releases roll-back
stet releases roll-back dp_1… --yes
stet releases wait
stet releases wait dp_1… --timeout 2h
stet releases move-back --dry-run
stet releases move-back dp_1… --resume-paused
stet state get Basket/7
stet state get Basket/7 --scope acme --plain
stet state before inv_1…
stet state before Basket/7/add --json
stet state set Basket/7 size 12
stet state set Basket/7 owner '"Ada"' --yes
stet state edit Basket/7
stet state edit Basket/7 --binary
stet state patch Basket/7 -p '[{"op":"remove","path":"/coupon"}]'
stet state patch Basket/7 -p '[{"op":"add","path":"/items/-","value":"tea"}]'
stet state clear Basket/7
stet state clear Basket --dry-run
stet state list Chat --scope acme --where status=open --sort -touched
stet state list Basket --where 'size>=10' --limit 500 --json
stet scopes export acme acme.jsonl
stet scopes export acme acme.jsonl --force --json
stet scopes erase acme --dry-run
stet scopes erase acme --yes
stet streams list
stet streams list @acme/chat/ --json
stet streams describe chat/7
stet streams describe @acme/chat/7 --watch
stet streams tail chat/7
stet streams tail @acme/chat/7 --committed --json
stet streams delete chat/7
stet streams delete @acme/chat/7 --dry-run
stet schedules create nightly --call Reports/build --cron "0 3 * * *"
stet schedules create sync --call Stock/sync --every 15m --input '"all"'
stet schedules change nightly --cron "30 4 * * *" --zone Europe/Berlin
stet schedules change nightly --jitter ""
stet schedules list
stet schedules list --json
stet schedules show nightly
stet schedules show nightly --json
stet schedules pause nightly
stet schedules pause --all
stet schedules resume nightly
stet schedules resume --set shop
stet schedules trigger nightly
stet schedules trigger nightly --json
stet schedules backfill nightly --start 2026-03-01T00:00Z
stet schedules backfill nightly --start 2026-03-01T00:00Z --every 1m
stet schedules delete nightly
stet schedules delete nightly --yes
stet schedules apply schedules.toml --dry-run
stet schedules apply schedules.toml --set shop
stet schedules drain --deployment http://new:3001 --replaces http://app:3000
stet schedules drain --deployment http://new:3001 --replaces dp_… --wait 1h
stet events destinations set billing --url https://billing.example.com/hooks
stet events destinations set orders --kafka main/orders
stet events destinations list
stet events destinations list --json
stet events destinations test billing
stet events destinations test billing --json
stet events destinations rotate-secret billing
stet events destinations rotate-secret billing --overlap 0s
stet events destinations delete billing
stet events destinations delete billing --yes
stet events rules set paid Orders/pay --on succeeded --to billing
stet events rules set alarms '*' --on failed --no-result --to ops
stet events rules set watch Orders --on paused,rolled-back --to ops
stet events rules list
stet events rules list --json
stet events rules delete paid
stet events rules delete paid --yes
stet events dead-letters list billing
stet events dead-letters list billing --limit 1000 --json
stet events dead-letters resend billing
stet events dead-letters resend billing inv_1…
stet sql "SELECT status, count(*) FROM sys_invocation GROUP BY status"
stet sql --jsonl "SELECT service_key, key, value_utf8 FROM state"
stet sql describe
stet sql describe sys_invocation
stet search 4711
stet search ada@example.com --limit 5
stet causes list
stet causes list --watch
stet causes mark 3fa9 "the bank is down until 6" --for 8h
stet causes mark 3fa9 "declined cards are normal"
stet causes unmark 3fa9
stet causes unmark 3fa9 --dry-run
stet tail Orders/ship
stet tail failed contains:4711 --json
stet views save refunds failing handler:refund
stet views save carts --sql "SELECT * FROM state WHERE service_name = 'Cart'"
stet views show refunds
stet views show carts --json
stet views list
stet views list --json
stet views delete refunds
stet views delete refunds --yes
stet rules set 'tenants/*' --concurrency 10
stet rules set bank --concurrency 50 --description "what the bank allows"
stet rules set openai --rate 500/1m --rate 200000tokens/1m --back-off-on 429
stet rules set 'openai/*' --budget 5000000tokens/1d --max-waiting 1000
stet rules set openai/acme --copy --budget 50000000tokens/1d
stet rules set openai --unset rate,back-off-on
stet rules apply rules.toml --dry-run
stet rules apply rules.toml --yes
stet rules export > rules.toml
stet rules export --set rules --json
stet rules open openai
stet rules open openai/acme --dry-run
stet rules give-back openai/acme
stet rules give-back openai/ada@example.com 5000tokens --yes
stet rules list
stet rules list --extra
stet rules usage
stet rules usage --limit 100 --json
stet rules enable bank
stet rules enable bank --dry-run
stet rules disable bank
stet rules disable 'tenants/*'
stet rules delete bank
stet rules delete 'tenants/*' --yes
stet vqueues list
stet vqueues list --limit 10 --watch
stet vqueues describe vq_1…
stet vqueues describe vq_1… --newest-first
stet vqueues pause vq_1…
stet vqueues pause vq_1… --yes
stet vqueues resume vq_1…
stet vqueues resume vq_1… --yes
stet kafka-clusters create main bootstrap.servers=broker-1:9092
stet kafka-clusters create cloud --from-file client.properties
stet kafka-clusters list
stet kafka-clusters list --json
stet kafka-clusters describe main
stet kafka-clusters describe main --json
stet kafka-clusters edit main
stet kafka-clusters edit main --dry-run
stet kafka-clusters patch main --set client.id=stet
stet kafka-clusters patch cloud --from-file secrets.properties
stet kafka-clusters delete main
stet kafka-clusters delete main --dry-run
stet subscriptions create kafka://main/orders service://Orders/receive
stet subscriptions create postgres://stet@db/shop -f secrets.properties
stet subscriptions list
stet subscriptions list --source kafka://main/orders
stet subscriptions describe sub_1…
stet subscriptions describe sub_1… --json
stet subscriptions change sub_1… --from-file secrets.properties
stet subscriptions change sub_1… --unset auto.offset.reset
stet subscriptions pause sub_1…
stet subscriptions pause sub_1… --dry-run
stet subscriptions resume sub_1…
stet subscriptions resume sub_1… --dry-run
stet subscriptions seek sub_1… 2026-03-01T09:00:00Z
stet subscriptions seek sub_1… 4712 --stream 3
stet subscriptions delete sub_1…
stet subscriptions delete sub_1… --yes
stet subscriptions outbox-sql | psql shop
stet subscriptions outbox-sql --table orders_outbox
stet change-feed enable
stet change-feed enable --service Orders --kafka main/changes
stet change-feed follow
stet change-feed follow --from oldest --cursor-file cursor --once
stet change-feed status
stet change-feed status --json
stet change-feed export
stet change-feed export --json
stet change-feed skip-lost
stet change-feed skip-lost --yes
stet change-feed disable
stet change-feed disable --yes
stet access init
stet access init --token-only --name ada
stet access create ci --role deployer --expires 90d
stet access create support --role operator --service 'Shop*'
stet access invite stet-2
stet access invite stet-3 --expires 1d
stet access certificate prometheus --role metrics
stet access certificate ops-laptop --role admin --json
stet access list
stet access list --json
stet access revoke ci
stet access revoke stet-2 --certificate
stet access forget-revocations --older-than 400d --dry-run
stet access forget-revocations --older-than 400d
stet access rotate-signing-key
stet access rotate-signing-key --yes
stet access authority status
stet access authority status --json
stet access authority renew
stet access authority renew --yes
stet access authority switch
stet access authority switch --yes
stet access authority retire
stet access authority retire --force
stet login
stet login --browser --admin https://stet.example.com
stet logout
stet logout --admin https://stet.example.com
stet audit list --since 24h --follow
stet audit list --json > audit.jsonl
stet audit verify
stet audit verify audit.jsonl
stet replay --deployment http://new:9080
stet replay --deployment http://new:9080 --service Orders --sample 100
stet replay --deployment http://new:3000 --replaces http://app:3000
stet whoami
stet whoami -e staging
stet openapi > admin.json
stet openapi --admin http://stet-1:9070
stet completions install
stet completions install zsh
stet completions generate bash
stet completions generate fish > stet.fish`;
