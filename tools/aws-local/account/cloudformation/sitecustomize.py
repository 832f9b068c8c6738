"""
Adds missing CloudFormation, IAM and Lambda features to MiniStack without changing its installed files.
Python runs this file at startup when its folder is in PYTHONPATH.
"""

import http.client
import os
import re
import string
import tempfile
import threading
import urllib.parse
from collections.abc import Callable
from pathlib import Path
from typing import Any

# The JSON of a resource. Each type of resource has other fields.
Properties = dict[str, Any]
Parameters = dict[str, list[str]]
# The status, the headers and the body.
Response = tuple[int, dict[str, str], bytes]
Action = Callable[[Parameters], Response]
# The physical ID and the attributes.
Created = tuple[str, dict[str, str]]
Create = Callable[[str, Properties, str], Created]
Credentials = Callable[[Properties], dict[str, str]]
KillWorkers = Callable[[list[Any]], None]
ResolveOutputs = Callable[..., tuple[list[Properties], Properties]]


def _rule_parameters(properties: Properties) -> Parameters:
    """Converts a rule's template properties to AuthorizeSecurityGroupIngress or -Egress parameters."""
    parameters = {"GroupId": [properties["GroupId"]]}
    prefix = "IpPermissions.1."
    for name in ("IpProtocol", "FromPort", "ToPort"):
        if name in properties:
            parameters[prefix + name] = [str(properties[name])]
    if "CidrIp" in properties:
        parameters[prefix + "IpRanges.1.CidrIp"] = [properties["CidrIp"]]
    peer = properties.get("SourceSecurityGroupId") or properties.get("DestinationSecurityGroupId")
    if peer is not None:
        parameters[prefix + "Groups.1.GroupId"] = [peer]
    return parameters


def _raise_on_error(resource_type: str, response: Response) -> None:
    status, _headers, body = response
    if status >= 400:
        raise ValueError(f"{resource_type}: {body!r}")


def _security_group_rule(resource_type: str, authorize: Action, revoke: Action) -> dict[str, object]:
    """
    https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/aws-resource-ec2-securitygroupingress.html
    https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/aws-resource-ec2-securitygroupegress.html
    """

    def create(logical_id: str, properties: Properties, stack_name: str) -> Created:
        _raise_on_error(resource_type, authorize(_rule_parameters(properties)))
        return f"{stack_name}-{logical_id}", {}

    def delete(physical_id: str, properties: Properties) -> None:
        revoke(_rule_parameters(properties))

    return {"create": create, "delete": delete}


def _call_front(parameters: dict[str, str]) -> dict[str, str]:
    """Calls EC2 at the front proxy, and returns the plain fields of the answer. Raises ValueError for an error."""
    connection = http.client.HTTPConnection(urllib.parse.urlsplit(os.environ["AWS_ENDPOINT_URL"]).netloc)
    # The proxy reads only the name of the service from a signature.
    headers = {"Authorization": "AWS4-HMAC-SHA256 Credential=test/20270101/any/ec2/aws4_request"}
    try:
        connection.request("POST", "/", urllib.parse.urlencode(parameters), headers)
        response = connection.getresponse()
        fields = dict(re.findall(r"<(\w+)>([^<]+)</", response.read().decode()))
    finally:
        connection.close()
    if response.status >= 400:
        raise ValueError(f"{fields['Message']} ({fields['Code']})")
    return fields


def _elastic_ip() -> dict[str, object]:
    """https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/aws-resource-ec2-eip.html"""
    attributes: dict[str, dict[str, str]] = {}

    def create(logical_id: str, properties: Properties, stack_name: str) -> Created:
        parameters = {"Action": "AllocateAddress", "TagSpecification.1.ResourceType": "elastic-ip"}
        tags = properties.get("Tags") or [{"Key": "aws:cloudformation:stack-name", "Value": stack_name}]
        for number, tag in enumerate(tags, 1):
            for field in ("Key", "Value"):
                parameters[f"TagSpecification.1.Tag.{number}.{field}"] = tag[field]
        answer = _call_front(parameters)
        address = answer["publicIp"]
        attributes[address] = {"PublicIp": address, "AllocationId": answer["allocationId"]}
        return address, attributes[address]

    def update(address: str, *_: object) -> Created:
        return address, attributes[address]

    def delete(address: str, properties: Properties) -> None:
        _call_front({"Action": "ReleaseAddress", "AllocationId": attributes[address]["AllocationId"]})

    return {"create": create, "update": update, "delete": delete}


def _template_data_xml(original: Callable[[Properties], str]) -> Callable[[Properties], str]:
    """
    Lists the security groups of a network interface as AWS does. The SDK would find none:
    https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_LaunchTemplateInstanceNetworkInterfaceSpecification.html
    """

    def to_xml(data: Properties) -> str:
        return re.sub(
            r"<groupSet>.*?</groupSet>", lambda found: found[0].replace("item>", "groupId>"), original(data)
        )

    return to_xml


def _secret_string(original: Callable[[Properties], str]) -> Callable[[Properties], str]:
    """
    Adds support for ExcludePunctuation:
    https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/aws-properties-secretsmanager-secret-generatesecretstring.html
    """

    def secret_string(properties: Properties) -> str:
        generate = properties.get("GenerateSecretString")
        if not generate or str(generate.get("ExcludePunctuation", "")).lower() != "true":
            return original(properties)
        excluded = generate.get("ExcludeCharacters", "") + string.punctuation
        changed = {**generate, "ExcludeCharacters": excluded}
        return original({**properties, "GenerateSecretString": changed})

    return secret_string


def _bucket_create(original: Create, bucket_tags: dict[str, dict[str, str]]) -> Create:
    """Adds Tags: https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/aws-resource-s3-bucket.html"""

    def create(logical_id: str, properties: Properties, stack_name: str) -> Created:
        created = original(logical_id, properties, stack_name)
        tags = {tag["Key"]: tag["Value"] for tag in properties.get("Tags", [])}
        if tags:
            bucket_tags[created[0]] = tags
        return created

    return create


def _bucket_update(
    original: Callable[..., Created], bucket_tags: dict[str, dict[str, str]]
) -> Callable[..., Created]:
    """An update replaces the tags. A bucket that has lost the tag of `autoDeleteObjects` is not emptied."""

    def update(name: str, old: Properties, new: Properties, stack_name: str) -> Created:
        updated = original(name, old, new, stack_name)
        bucket_tags[updated[0]] = {tag["Key"]: tag["Value"] for tag in new.get("Tags", [])}
        return updated

    return update


def _execution_credentials(original: Credentials) -> Credentials:
    """Names a function's role in its session token, so that the front proxy knows who calls."""

    def execution_credentials(config: Properties) -> dict[str, str]:
        return {**original(config), "AWS_SESSION_TOKEN": "role:" + config["Role"].rsplit("/", 1)[-1]}

    return execution_credentials


def _kill_workers(original: KillWorkers) -> KillWorkers:
    """
    Lets running invocations finish when their function is updated, as AWS does. MiniStack would kill them, and then
    repeat the asynchronous ones.
    """

    def kill_when_idle(worker: Any) -> None:
        # An invocation holds this lock.
        with worker._lock:
            original([worker])

    def kill_workers(workers: list[Any]) -> None:
        for worker in workers:
            threading.Thread(target=kill_when_idle, args=(worker,), daemon=True).start()

    return kill_workers


def _invoke_with_limit(original: Callable[..., Properties], limit_file: Path) -> Callable[..., Properties]:
    """Replaces the time limit of each function with the seconds in a file, once a test has written it."""

    def invoke(worker: Any, *arguments: object, **options: object) -> Properties:
        if limit_file.exists():
            worker.config = {**worker.config, "Timeout": float(limit_file.read_text())}
        return original(worker, *arguments, **options)

    return invoke


def _create_service_linked_role(original: Action, error: Callable[..., Response]) -> Action:
    """
    AWS answers InvalidInput if the role exists, and not EntityAlreadyExists:
    https://docs.aws.amazon.com/IAM/latest/APIReference/API_CreateServiceLinkedRole.html
    """

    def create(parameters: Parameters) -> Response:
        status, headers, body = original(parameters)
        if status != 409:
            return status, headers, body
        message = "Service role name has been taken in this account, please try a different suffix."
        return error(400, "InvalidInput", message, ns="iam")

    return create


def _describe_images(ecr: Any) -> Callable[[Properties], Response]:
    """
    Fails for a missing image, as AWS does. Otherwise the CDK would think that it has pushed the image before:
    https://docs.aws.amazon.com/AmazonECR/latest/APIReference/API_DescribeImages.html
    """
    original: Callable[[Properties], Response] = ecr._describe_images
    error: Callable[..., Response] = ecr.error_response_json

    def describe(request: Properties) -> Response:
        name = request.get("repositoryName", "")
        images = request.get("imageIds", [])
        if name in ecr._repositories and not all(ecr._find_image(name, each) for each in images):
            return error("ImageNotFoundException", f"The repository {name} has no such image", 400)
        return original(request)

    return describe


def _share_layers(ecr: Any, folder: Path) -> None:
    """
    Lets all repositories that use this folder have the same layers, also those of other accounts. Docker asks for a layer
    before it pushes it. Otherwise it would compress the same base image for each repository.
    """
    head, upload = ecr._v2_head_blob, ecr._v2_complete_blob_upload

    def head_blob(name: str, digest: str) -> Any:
        shared = folder / Path(digest).name
        if name in ecr._repositories and shared.is_file():
            ecr._layer_blobs.setdefault(name, {})[digest] = shared.read_bytes()
        return head(name, digest)

    def complete_upload(name: str, *rest: object) -> Any:
        response = upload(name, *rest)
        for digest, content in ecr._layer_blobs.get(name, {}).items():
            if not (folder / digest).exists():
                with tempfile.NamedTemporaryFile(dir=folder, delete=False) as draft:
                    draft.write(content)
                Path(draft.name).rename(folder / digest)
        return response

    ecr._v2_head_blob = head_blob
    ecr._v2_complete_blob_upload = complete_upload


def _project_create(original: Create, projects: dict[str, Properties]) -> Create:
    """Keeps LogsConfig: https://docs.aws.amazon.com/codebuild/latest/APIReference/API_CloudWatchLogsConfig.html"""

    def create(logical_id: str, properties: Properties, stack_name: str) -> Created:
        created = original(logical_id, properties, stack_name)
        projects[created[0]]["cloudWatchLogs"] = properties.get("LogsConfig", {}).get("CloudWatchLogs")
        return created

    return create


def _build_record(original: Callable[..., Properties]) -> Callable[..., Properties]:
    """Adds the project's role and log stream to a build, as AWS does."""

    def build_record(project: Properties, build_id: str, *rest: object) -> Properties:
        build = {**original(project, build_id, *rest), "serviceRole": project["serviceRole"]}
        logs = project.get("cloudWatchLogs")
        if logs:
            stream = f"{logs['StreamName']}/{build_id.split(':')[1]}"
            build["logs"] = {"groupName": logs["GroupName"], "streamName": stream}
        return build

    return build_record


def _custom_resource_create(
    original: Callable[..., Created], delete: Callable[..., None]
) -> Callable[..., Created]:
    """
    CloudFormation also deletes a resource whose creation has failed. If it has cancelled the creation, it invents the id
    (aws-cloudformation/cloudformation-coverage-roadmap#1814). Only a cluster can leave something behind.
    """

    def create(logical_id: str, properties: Properties, stack_name: str, resource_type: str) -> Created:
        try:
            return original(logical_id, properties, stack_name, resource_type)
        except (RuntimeError, TimeoutError):
            if resource_type == "Custom::SkepCluster":
                delete(
                    f"{stack_name}-{logical_id}-1A2B3C4D5E6F",
                    properties,
                    stack_name,
                    logical_id,
                    resource_type,
                )
            raise

    return create


def _resolve_stack_outputs(original: ResolveOutputs, stacks: dict[str, Properties]) -> ResolveOutputs:
    """
    MiniStack resolves the outputs right before it deletes an update's old resources. On AWS, that is a phase with its own status:
    https://docs.aws.amazon.com/AWSCloudFormation/latest/UserGuide/view-stack-events.html
    """

    def resolve(*arguments: Any) -> tuple[list[Properties], Properties]:
        outputs, exports = original(*arguments)
        stack_name = arguments[-2]
        stack = stacks[stack_name]
        if stack["StackStatus"] == "UPDATE_IN_PROGRESS":
            stack.update(StackStatus="UPDATE_COMPLETE_CLEANUP_IN_PROGRESS", Outputs=outputs)
        return outputs, exports

    return resolve


def _patch() -> None:
    from ministack.core import lambda_runtime

    # The services import this function by name, so replace it before they load.
    lambda_runtime.execution_credentials = _execution_credentials(lambda_runtime.execution_credentials)
    lambda_runtime.kill_workers = _kill_workers(lambda_runtime.kill_workers)
    limit_file = Path(os.environ["SKEP_FUNCTION_LIMIT_FILE"])
    lambda_runtime.Worker.invoke = _invoke_with_limit(lambda_runtime.Worker.invoke, limit_file)

    from ministack.services import codebuild, ec2, ecr, iam, s3
    from ministack.services.cloudformation import _stacks, provisioners, stacks

    handlers = provisioners._RESOURCE_HANDLERS
    for name, authorize, revoke in (
        ("AWS::EC2::SecurityGroupIngress", ec2._authorize_sg_ingress, ec2._revoke_sg_ingress),
        ("AWS::EC2::SecurityGroupEgress", ec2._authorize_sg_egress, ec2._revoke_sg_egress),
    ):
        if name in handlers:
            raise RuntimeError(f"MiniStack now supports {name}; remove this patch")
        handlers[name] = _security_group_rule(name, authorize, revoke)
    handlers["AWS::EC2::EIP"] = _elastic_ip()
    ec2._lt_data_xml = _template_data_xml(ec2._lt_data_xml)
    provisioners._sm_secret_string = _secret_string(provisioners._sm_secret_string)
    provisioners._custom_resource_create = _custom_resource_create(
        provisioners._custom_resource_create, provisioners._custom_resource_delete
    )
    stacks._resolve_stack_outputs = _resolve_stack_outputs(stacks._resolve_stack_outputs, _stacks)
    bucket = handlers["AWS::S3::Bucket"]
    bucket["create"] = _bucket_create(bucket["create"], s3._bucket_tags)
    bucket["update"] = _bucket_update(bucket["update"], s3._bucket_tags)
    project = handlers["AWS::CodeBuild::Project"]
    project["create"] = _project_create(project["create"], codebuild._projects)
    codebuild._make_build_record = _build_record(codebuild._make_build_record)
    ecr._describe_images = _describe_images(ecr)
    if "SKEP_TEST_LAYERS" in os.environ:
        _share_layers(ecr, Path(os.environ["SKEP_TEST_LAYERS"]))
    action = "CreateServiceLinkedRole"
    iam._IAM_HANDLERS[action] = _create_service_linked_role(iam._IAM_HANDLERS[action], iam._error)


_patch()
