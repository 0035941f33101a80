// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import org.apache.flink.configuration.ConfigOption;
import org.apache.flink.configuration.ConfigOptions;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.runtime.io.network.netty.InboundChannelHandlerFactory;
import org.apache.flink.runtime.rest.FileUploadHandler;
import org.apache.flink.runtime.rest.handler.util.HandlerUtils;
import org.apache.flink.runtime.rest.messages.ErrorResponseBody;
import org.apache.flink.shaded.netty4.io.netty.channel.ChannelHandler;
import org.apache.flink.shaded.netty4.io.netty.channel.ChannelHandlerContext;
import org.apache.flink.shaded.netty4.io.netty.channel.SimpleChannelInboundHandler;
import org.apache.flink.shaded.netty4.io.netty.handler.codec.http.HttpMethod;
import org.apache.flink.shaded.netty4.io.netty.handler.codec.http.HttpRequest;
import org.apache.flink.shaded.netty4.io.netty.handler.codec.http.HttpResponseStatus;
import org.apache.flink.shaded.netty4.io.netty.handler.codec.http.QueryStringDecoder;
import org.apache.flink.shaded.netty4.io.netty.util.ReferenceCountUtil;

/**
 * Makes Flink's REST port read-only. That port has no login, and would run a job for any user of
 * the machine, with access to the CA's key. Flink finds this class as a service.
 */
public final class ReadOnlyRest implements InboundChannelHandlerFactory {

  static final ConfigOption<Boolean> ENABLED =
      ConfigOptions.key("anabranch.rest.read-only").booleanType().defaultValue(false);

  @Override
  public int priority() {
    return 0;
  }

  @Override
  public Optional<ChannelHandler> createHandler(
      Configuration configuration, Map<String, String> responseHeaders) {
    return configuration.get(ENABLED) ? Optional.of(new Filter(responseHeaders)) : Optional.empty();
  }

  private static final class Filter extends SimpleChannelInboundHandler<HttpRequest> {

    private final Map<String, String> responseHeaders;

    Filter(Map<String, String> responseHeaders) {
      this.responseHeaders = responseHeaders;
    }

    @Override
    protected void channelRead0(ChannelHandlerContext context, HttpRequest request)
        throws IOException {
      // GET .../yarn-cancel and .../yarn-stop end a job. A jar's plan runs its main method.
      String path = new QueryStringDecoder(request.uri()).path();
      if (request.method().equals(HttpMethod.GET)
          && !path.contains("yarn-")
          && !path.contains("/jars/")) {
        context.fireChannelRead(ReferenceCountUtil.retain(request));
        return;
      }
      FileUploadHandler.getMultipartFileUploads(context).close();
      HandlerUtils.sendErrorResponse(
          context,
          /* keepAlive= */ false,
          new ErrorResponseBody(
              "This web UI is read-only. Control the run with anabranch pause, resume and finish."),
          HttpResponseStatus.FORBIDDEN,
          responseHeaders);
    }
  }
}
