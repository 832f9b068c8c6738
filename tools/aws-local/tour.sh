# 1. Deploy three nodes, which expire in four hours.
npx cdk deploy -c spec=tools/aws-local/cluster.yaml -c expiresAt="$(date -u -d '4 hours' +%FT%TZ)" \
  --require-approval never

# 2. Invoke the Lambda functions.
out() {
  aws cloudformation describe-stacks --stack-name Skep --output text \
    --query "Stacks[0].Outputs[?OutputKey=='$1'].OutputValue"
}
invoke() {
  aws lambda invoke --function-name "$(out "$1")" --payload "$2" \
    --cli-binary-format raw-in-base64-out --cli-read-timeout 900 ~/answer.json >/dev/null && cat ~/answer.json && echo
}
invoke DeployFunction '{"action":"list"}'
invoke RunTestsFunction '{"cluster":"lab"}'
invoke BuildFunction '{}'
invoke ReapFunction '{}'

# 3. Terminate the leader's instance, and wait for its replacement, which has generation 2.
npx skep aws connect --port 7701 &
until npx skep nodes 2>/dev/null | grep leader; do sleep 2; done
aws ec2 terminate-instances --instance-ids "$(npx skep nodes | grep leader | grep -o 'i-[0-9a-f]*')"
until npx skep nodes | grep ' 2  *serving'; do sleep 2; done
npx skep status

# 4. Run an experiment on new instances: first through REST, with curl and jq, and then with skep.
api() { curl -sS -H @<(echo "authorization: Bearer $(cat "$SKEP_STATE/connect-token")") "127.0.0.1:7701$1" "${@:2}"; }
jq -Rs '{ id: "first", scenario: . }' tools/aws-local/small-swarm.yaml | api /v1/studies --json @- | jq .state
api '/v1/studies/first?wait=5m' | jq .verdict
kill %%  # closes the tunnel
npx skep run tools/aws-local/small-swarm.yaml --runner aws --out ~/runs

# 5. Delete all clusters for good, then destroy the stack.
invoke TeardownFunction '{"scope":"cluster"}'
npx cdk destroy --force
